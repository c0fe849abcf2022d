//! Catches panics in a user's code, so that a search can report them as findings.

use std::cell::{Cell, RefCell};
use std::panic::{self, AssertUnwindSafe};
use std::sync::Once;

thread_local! {
    static IS_CATCHING: Cell<bool> = const { Cell::new(false) };
    static LOCATION: RefCell<String> = const { RefCell::new(String::new()) };
}

/// Runs `code`, and turns a panic into a text such as `at main.rs:7:5: no sibling`. The panic is not
/// printed, because a search meets it many times, also in steps that no run takes.
pub fn catch<T>(code: impl FnOnce() -> T) -> Result<T, String> {
    install_hook();
    let was_catching = IS_CATCHING.replace(true);
    let result = panic::catch_unwind(AssertUnwindSafe(code));
    IS_CATCHING.set(was_catching);
    result.map_err(|payload| {
        let text = payload.downcast_ref::<String>().map(String::as_str);
        let text = text.or(payload.downcast_ref::<&str>().copied()).unwrap_or("no message");
        format!("at {}: {}", LOCATION.take(), text.replace('\n', " "))
    })
}

/// Whether this thread is inside [`catch`]. A panic hook must not end the process then.
pub fn is_catching() -> bool {
    IS_CATCHING.get()
}

/// Installs, once per process, a panic hook that records the location of a panic inside [`catch`]
/// and prints nothing. The hook passes all other panics to the previous hook.
fn install_hook() {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let usual = panic::take_hook();
        panic::set_hook(Box::new(move |info| match info.location() {
            Some(location) if is_catching() => LOCATION.set(location.to_string()),
            _ => usual(info),
        }));
    });
}
