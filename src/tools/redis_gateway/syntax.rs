//! The supported Redis commands with their arguments, and the error for a command that fits none.

/// Each supported command as `(name, arguments, summary)`.
pub(crate) const COMMANDS: [(&str, &str, &str); 27] = [
    ("get", "key", "The value of a key; of siblings, the latest."),
    ("mget", "key [key ...]", "The values of keys. They are not read at one instant."),
    ("exists", "key [key ...]", "How many of the keys have a value."),
    ("type", "key", "`string` if the key has a value, or else `none`."),
    ("ttl", "key", "-1 if the key has a value, or else -2. No key expires."),
    ("pttl", "key", "The same as TTL."),
    ("expiretime", "key", "The same as TTL."),
    ("pexpiretime", "key", "The same as TTL."),
    ("persist", "key", "0, because no key expires."),
    ("set", "key value", "Replace what this connection has read, or else what is there."),
    ("del", "key [key ...]", "Delete keys."),
    ("unlink", "key [key ...]", "The same as DEL."),
    ("scan", "cursor [MATCH pattern] [COUNT count] [TYPE type]", "List keys in their order."),
    ("dynamo.get", "key", "The context of a key, then all siblings."),
    ("dynamo.set", "key context value", "Replace the siblings that the context covers."),
    ("dynamo.del", "key context", "Delete the siblings that the context covers."),
    ("auth", "[default] password", "Log in."),
    ("hello", "[2|3 [AUTH default password] [SETNAME name]]", "Choose the protocol."),
    ("client", "SETNAME name|GETNAME|SETINFO name value|ID", "Name this connection."),
    ("command", "[DOCS|COUNT]", "List the commands."),
    ("config", "GET pattern [pattern ...]", "Settings that tools ask for."),
    ("info", "[section]", "Figures of this gateway."),
    ("ping", "[text]", "Answer without asking the cluster."),
    ("echo", "text", "Answer with the text."),
    ("select", "0", "There is one database."),
    ("reset", "", "Return the connection to its initial state."),
    ("quit", "", "Close the connection."),
];

pub(crate) fn is(word: &[u8], name: &str) -> bool {
    word.eq_ignore_ascii_case(name.as_bytes())
}

pub(crate) fn usage(name: &str) -> String {
    match COMMANDS.iter().find(|(known, ..)| *known == name) {
        Some((_, arguments, _)) => {
            format!("ERR this store has only {} {arguments}", name.to_uppercase())
        }
        None => format!("ERR unknown command '{name}'; COMMAND DOCS lists those of this store"),
    }
}
