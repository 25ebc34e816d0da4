// Compiles the contract with the `solc` of npm: `node compile.cjs > ../../crates/verify/src/release_log/Releases.json`.
const { readFileSync } = require("node:fs");
const { join } = require("node:path");
const solc = require("solc");

const source = "Releases.sol";
const input = {
  language: "Solidity",
  sources: { [source]: { content: readFileSync(join(__dirname, source), "utf8") } },
  settings: {
    evmVersion: "cancun",
    optimizer: { enabled: true, runs: 10000 },
    // The same source gives the same bytes, whatever it is called and wherever it lies.
    metadata: { appendCBOR: false, bytecodeHash: "none" },
    outputSelection: { "*": { "*": ["abi", "evm.bytecode.object", "evm.deployedBytecode"] } },
  },
};
const output = JSON.parse(solc.compile(JSON.stringify(input)));
for (const { formattedMessage } of output.errors ?? []) console.error(formattedMessage);
if (output.errors?.some(({ severity }) => severity === "error")) process.exit(1);
const { abi, evm } = output.contracts[source].Releases;
const { object: runtime, immutableReferences } = evm.deployedBytecode;
// Where the code that is there has the quorum.
const quorum = Object.values(immutableReferences).flatMap((places) => places.map(({ start }) => start));
const compiled = { compiler: solc.version(), abi, creation: evm.bytecode.object, runtime, quorum };
console.log(JSON.stringify(compiled, null, 2));
