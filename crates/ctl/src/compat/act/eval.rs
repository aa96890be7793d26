//! `eval`. There is no Erlang, but Puppet's module for RabbitMQ checks passwords with one fixed expression, which is
//! recognised here. All others are refused.

use super::{Context, Failure, Output, Result, access};
use crate::compat::{failure::DATA, table::ERLANG};

pub(crate) fn eval(context: &Context<'_>) -> Result<Output> {
    let Some((user, password)) = password_check(context.call.argument(0)) else {
        return Err(Failure::unavailable(format!("'eval' is not supported: {ERLANG}")));
    };
    let mut call = context.call.clone();
    call.arguments = vec![user.to_owned(), password.to_owned()];
    let answer = match access::authenticate_user(&Context { call: &call, ..*context }) {
        Ok(_) => "{ok,user}",
        Err(Failure { code: DATA, .. }) => "{refused,\"invalid credentials\"}",
        Err(other) => return Err(other),
    };
    Ok(Output::Text(answer.to_owned()))
}

/// The user and the password in a call of `check_user_pass_login`; `None` for any other expression, and for strings
/// with escape sequences.
fn password_check(expression: &str) -> Option<(&str, &str)> {
    let arguments = expression.trim().strip_prefix("rabbit_access_control:check_user_pass_login(list_to_binary(\"")?;
    let (user, password) = arguments.strip_suffix("\")).")?.split_once("\"), list_to_binary(\"")?;
    [user, password].iter().all(|text| !text.contains(['"', '\\'])).then_some((user, password))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_check_of_a_password_is_recognised() {
        let call = |password: &str| {
            format!(
                r#"rabbit_access_control:check_user_pass_login(list_to_binary("u"), list_to_binary("{password}"))."#
            )
        };
        assert_eq!(password_check(&call("p, (w)")), Some(("u", "p, (w)")));
        assert_eq!(password_check(&call(r"a\n")), None);
        assert_eq!(password_check("1 + 1."), None);
    }
}
