//! Adds an item to a shopping cart that others may change at the same time:
//!
//!     cargo run --example cart -- apples

use dynamo::client::{Client, Key, PutError, Read, Value};
use std::collections::BTreeSet;
use std::error::Error;

fn main() -> Result<(), Box<dyn Error>> {
    let item = std::env::args().nth(1).ok_or("name an item")?;
    let mut client = Client::connect(&["127.0.0.1:7400".parse()?, "127.0.0.1:7401".parse()?])?;
    println!("{}", add(&mut client, "cart", &item)?);
    Ok(())
}

/// Adds `item` to `cart`, and returns all items.
pub fn add(client: &mut Client, cart: &str, item: &str) -> Result<String, Box<dyn Error>> {
    let key = Key::from(cart);
    let (siblings, context) = match client.get(&key)? {
        Read::Found { siblings, context, .. } => (siblings, context),
        Read::NotFound { context, .. } => (Vec::new(), context),
        Read::QuorumUnavailable { .. } | Read::TimedOut => {
            return Err("too few nodes answer".into());
        }
    };
    // Two clients that have not seen each other's puts leave two siblings. The cart is their union.
    let carts: Vec<String> = siblings
        .into_iter()
        .filter_map(|sibling| sibling.value)
        .map(|Value(bytes)| String::from_utf8(bytes))
        .collect::<Result<_, _>>()?;
    let mut items: BTreeSet<&str> = carts.iter().flat_map(|cart| cart.split(", ")).collect();
    items.insert(item);
    let items = Vec::from_iter(items).join(", ");
    // With the context of the get, the put replaces the siblings that the get has returned, and no others.
    match client.put(&key, Value::from(items.as_str()), Some(context)) {
        Ok(_) => Ok(items),
        // The outcome of the put is unknown. Adding an item twice is harmless, so try again.
        Err(PutError::MaybeApplied(_)) => add(client, cart, item),
        Err(error) => Err(error.into()),
    }
}
