import { useLive } from "../core/live";
import { isSigningOut, loginProblem } from "../core/login";
import { isSigningIn, type LoginMethods, signInAt, signInWithPassword } from "../core/sign-in";

export function Login() {
  const { data, error } = useLive<LoginMethods>("auth", undefined, Infinity);
  const providers = data?.providers ?? [];
  // A proxy may refuse requests without a login, and a password is then the only way in.
  const hasForm = data === undefined ? error !== undefined : data.oauth_disable_basic_auth !== true;
  const problem = loginProblem.value ?? error?.message;
  const isBusy = isSigningIn.value || isSigningOut.value;

  return (
    <main class="login">
      <div aria-busy={isBusy}>
        <h1>
          <img src="icon.svg" alt="" width="40" height="40" /> Quorate
        </h1>
        {problem !== undefined && (
          <p class="notice error" role="alert">
            {problem}
          </p>
        )}
        {providers.map(({ name, label }) => (
          <button key={name} type="button" class="primary" disabled={isBusy} onClick={() => void signInAt(name)}>
            Sign in with {label ?? (providers.length === 1 ? "single sign-on" : name)}
          </button>
        ))}
        {hasForm && <PasswordForm isBusy={isBusy} isOnly={providers.length === 0} />}
        {data !== undefined && !hasForm && providers.length === 0 && (
          <p>Passwords are turned off on this node, and single sign-on is not set up. Ask your administrator.</p>
        )}
      </div>
    </main>
  );
}

function PasswordForm({ isBusy, isOnly }: { isBusy: boolean; isOnly: boolean }) {
  const submit = (event: SubmitEvent): void => {
    event.preventDefault();
    if (!(event.currentTarget instanceof HTMLFormElement) || isBusy) return;
    const form = new FormData(event.currentTarget);
    const [name, password] = [form.get("name"), form.get("password")];
    if (typeof name === "string" && typeof password === "string") void signInWithPassword(name, password);
  };

  return (
    <form onSubmit={submit}>
      <label class="field">
        <span>User</span>
        <input
          name="name"
          required
          autofocus={isOnly}
          autocomplete="username"
          spellcheck={false}
          autocapitalize="none"
        />
      </label>
      <label class="field">
        <span>Password</span>
        <input name="password" type="password" autocomplete="current-password" />
      </label>
      <button type="submit" class={isOnly ? "primary" : undefined} disabled={isBusy}>
        {isSigningIn.value ? "Signing in…" : "Sign in"}
      </button>
    </form>
  );
}
