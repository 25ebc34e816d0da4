//! The results of `anchor transaction` and `anchor contract`.

use serde_json::Value;

use crate::json::{json_types, to_json_document};
use crate::render::RenderReport;
use crate::style::TextStyle;

json_types! {
    // Transactions for a contract. The text has one line for each.
    pub struct TransactionReport {
        pub calls: Vec<CallJson>,
        /// The address of the contract that the transactions create.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub address: Option<String> as Pattern("^0x[0-9a-f]{40}$"),
    }
    /// A transaction, in hexadecimal. Without `chain`, it is valid on every chain.
    pub struct CallJson {
        /// The contract, or the contract that creates it.
        pub to: String,
        pub chain: Option<u64>,
        pub data: String as Pattern("^0x[0-9a-f]*$"),
    }
}

impl RenderReport for TransactionReport {
    fn render_text(&self, _: TextStyle) -> String {
        let lines: Vec<String> = self.calls.iter().map(|call| format!("{} {}", call.to, call.data)).collect();
        lines.join("\n") + "\n"
    }

    fn render_json(&self) -> Value {
        to_json_document("application/vnd.quorate.transaction.v1+json", self)
    }
}
