// Opens the pages that `tests/it/checks/page.rs` recorded in Chromium.

import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import { mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { after, test } from "node:test";
import { pathToFileURL } from "node:url";

import axe from "axe-core";
import { chromium } from "playwright-core";

/** @import { Page } from "playwright-core" */

const { CHROMIUM, EMPTY_PAGE = "", PAGE_CASES = "", QUORATE = "", SCREENSHOTS } = process.env;
const browser = await chromium.launch({ executablePath: CHROMIUM, args: ["--disable-gpu", "--disable-quic"] });
after(() => browser.close());

/** @param {string} name */
const recorded = (name) => `${PAGE_CASES}/${name}`;
/** @type {(page: Page, text: string) => Promise<void>} */
const headline = (page, text) => page.getByRole("heading", { level: 1, name: text }).waitFor();
/** @type {(page: Page, pattern: RegExp) => Promise<void>} */
const shows = async (page, pattern) => assert.match(await page.innerText("main"), pattern);

/**
 * Tests that a file shows a result, sends no request and logs no error.
 * @param {string} name
 * @param {{file: string, result: string, clock?: number}} expected
 * @param {(page: Page) => Promise<void>} [more]
 */
function visit(name, { file, result, clock }, more) {
  test(name, async () => {
    const page = await browser.newPage({ offline: true });
    const url = pathToFileURL(file).href;
    /** @type {string[]} */
    const problems = [];
    page.on("request", (request) => request.url() === url || problems.push(request.url()));
    page.on("console", (message) => problems.push(message.text()));
    page.on("pageerror", (error) => problems.push(error.message));
    if (clock) await page.clock.setFixedTime(clock);
    await page.goto(url);
    await headline(page, result);
    await more?.(page);
    assert.deepEqual(problems, []);
    await checkLayout(page, name);
    await page.close();
  });
}

/** @type {(page: Page, name: string) => Promise<void>} */
async function checkLayout(page, name) {
  await page.evaluate(axe.source);
  await page.evaluate(() => document.querySelector("details")?.setAttribute("open", ""));
  for (const [width, colorScheme] of /** @type {const} */ ([[1100, "light"], [390, "dark"]])) {
    await page.setViewportSize({ width, height: 800 });
    await page.emulateMedia({ colorScheme });
    if (SCREENSHOTS) await page.screenshot({ path: `${SCREENSHOTS}/${name} ${width}.png`, fullPage: true, caret: "initial" });
    const { violations } = await page.evaluate(() => axe.run());
    assert.deepEqual(violations.map(({ id, nodes }) => `${id}: ${nodes[0].html}`), []);
    const scrolls = () => [...document.querySelectorAll("html, .wide")].some((box) => box.scrollWidth > box.clientWidth);
    assert.equal(await page.evaluate(scrolls), false, "no sideways scrolling");
  }
}

/** @type {(page: Page, output: string) => Promise<string>} */
async function compare(page, output) {
  await page.getByLabel("Paste the output").fill(output);
  return page.innerText("#compared");
}

/** @type {(page: Page, name: string) => Promise<string>} */
const fact = async (page, name) => (await page.locator(`dt:text-is("${name}") + dd`).first().textContent()) ?? "";

const approved = { file: recorded("approved.html"), result: "✓ Approved: 2 independent builders agree" };
const missing = "✗ Not approved: votes are missing";
const disagrees = "✗ Not approved: a builder dissents";

if (SCREENSHOTS) {
  test("the picture of the manual", async () => {
    const page = await browser.newPage({ offline: true, viewport: { width: 816, height: 802 } });
    await page.goto(pathToFileURL(approved.file).href);
    await headline(page, approved.result);
    await page.evaluate(() => {
      // As in the text of the manual, ghcr.io stands for the registry of the test.
      const texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
      for (let text = texts.nextNode(); text; text = texts.nextNode()) {
        text.nodeValue = text.nodeValue?.replace(/127\.0\.0\.1:\d+/, "ghcr.io") ?? null;
      }
      // The frame sets the picture off from a white page.
      const frame = document.body.appendChild(document.createElement("div"));
      Object.assign(frame.style, { position: "fixed", inset: "0", border: "2px solid #d0d7de" });
    });
    await page.screenshot({ path: `${SCREENSHOTS}/release-page.png`, caret: "initial" });
  });
}

visit("approved", approved, async (page) => {
  assert.equal(await page.title(), "acme/app 1.4.2: release check");
  assert.equal(await page.textContent("#status"), approved.result);
  assert.equal(await compare(page, `[${await fact(page, "Image")}]\n`), "✓ Your image is this release.");
  assert.match(await compare(page, await fact(page, "Configuration")), /^\? Only the image ID matches/);
});

visit("another image", approved, async (page) => {
  const forged = [{ Id: await fact(page, "Configuration"), RepoDigests: [`acme/app@sha256:${"1".repeat(64)}`] }];
  assert.equal(await compare(page, JSON.stringify(forged)), "✗ Your image is not this release.");
});

visit("dissent", { file: recorded("dissent.html"), result: disagrees }, async (page) => {
  await shows(page, /basement dissents[^]*configuration ≠ differs/);
  assert.match(await compare(page, await fact(page, "Image")), /^✗ .* not approved/);
});

visit("damaged vote", { file: recorded("damaged.html"), result: missing }, (page) => shows(page, /ignored .*signer-unknown/));
visit("removed vote", { file: recorded("removed.html"), result: missing }, (page) => shows(page, /1 vote is missing/));
visit("wrong clock", { ...approved, result: missing, clock: Date.now() - 86_400_000 }, (page) =>
  shows(page, /Check the clock of this device[^]*time-in-future/),
);

visit("markup in a policy", { ...approved, file: recorded("markup.html") }, async (page) => {
  await shows(page, /<\/script><!--<img src=x>/);
  assert.equal(await page.locator("img").count(), 0);
});

visit("saved files and the printed command", approved, async (page) => {
  const cwd = mkdtempSync(recorded("saved-"));
  for (const button of await page.locator("button").all()) {
    const [download] = await Promise.all([page.waitForEvent("download"), button.click()]);
    await download.saveAs(`${cwd}/${download.suggestedFilename()}`);
  }
  const command = await page.locator("pre", { hasText: "quorate verify" }).innerText();
  assert.match(execSync(command, { cwd, env: { PATH: dirname(QUORATE) }, encoding: "utf8" }), /^✓ approved/);
});

visit("another release", approved, async (page) => {
  for (const [file, result] of [
    ["dissent.json", disagrees],
    ["approved.html", approved.result],
    // Its own policy, with other keys, approves it.
    ["markup.html", missing],
    ["report-verify.html", "✗ undecided"],
  ]) {
    await page.setInputFiles("#file", recorded(file));
    await headline(page, result);
  }
  const dataTransfer = await page.evaluateHandle((text) => {
    const dropped = new DataTransfer();
    dropped.items.add(new File([text], "release.json"));
    return dropped;
  }, readFileSync(recorded("dissent.json"), "utf8"));
  await page.dispatchEvent("main", "drop", { dataTransfer });
  await headline(page, disagrees);
});

writeFileSync(recorded("broken.html"), readFileSync(approved.file, "utf8").replace('id="program">', "$&!"));
visit("damaged program", { file: recorded("broken.html"), result: "✗ undecided" });
visit("empty page", { file: EMPTY_PAGE, result: "This page contains no release" });

visit("report of verify", { file: recorded("report-verify.html"), result: "✓ approved" });
visit("report of promote", { file: recorded("report-promote.html"), result: "✓ promoted" });
visit("report of audit", { file: recorded("report-audit.html"), result: "1 refused" });
