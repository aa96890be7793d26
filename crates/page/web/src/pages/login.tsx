import { useState } from "preact/hooks";
import { loginOf, RequestError, send, signIn } from "../core/client";
import { me, type WhoAmI } from "../core/user";

export function Login() {
  const [error, setError] = useState<string>();
  const [isBusy, setBusy] = useState(false);

  const submit = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault();
    if (!(event.currentTarget instanceof HTMLFormElement) || isBusy) return;
    const form = new FormData(event.currentTarget);
    const [name, password] = [form.get("name"), form.get("password")];
    if (typeof name !== "string" || typeof password !== "string") return;
    setBusy(true);
    setError(undefined);
    try {
      const header = loginOf(name, password);
      const response = await send("whoami", {}, header);
      me.value = (await response.json()) as WhoAmI;
      signIn(header);
    } catch (failure) {
      setError(told(failure));
      setBusy(false);
    }
  };

  return (
    <main class="login">
      <form onSubmit={(event) => void submit(event)}>
        <h1>
          <img src="icon.svg" alt="" width="40" height="40" /> Quorate
        </h1>
        <label class="field">
          <span>User</span>
          <input name="name" required autofocus autocomplete="username" spellcheck={false} autocapitalize="none" />
        </label>
        <label class="field">
          <span>Password</span>
          <input name="password" type="password" autocomplete="current-password" />
        </label>
        {error !== undefined && (
          <p class="notice error" role="alert">
            {error}
          </p>
        )}
        <button type="submit" class="primary" disabled={isBusy}>
          {isBusy ? "Signing in…" : "Sign in"}
        </button>
      </form>
    </main>
  );
}

function told(failure: unknown): string {
  if (!(failure instanceof RequestError)) return String(failure);
  if (failure.status !== 401) return failure.message;
  if (failure.message === "Not_Authorized") {
    return "Wrong user name or password, or this user can only log in from localhost.";
  }
  return `${failure.message}: the user needs one of the tags management, policymaker, monitoring or administrator.`;
}
