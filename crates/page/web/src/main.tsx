import { render } from "preact";
import { useEffect } from "preact/hooks";
import { listen } from "./core/keys";
import { useLive } from "./core/live";
import { login } from "./core/login";
import { here } from "./core/router";
import { completeSignIn } from "./core/sign-in";
import "./core/theme";
import { me, type WhoAmI } from "./core/user";
import { Login } from "./pages/login";
import { pageOf } from "./pages";
import "./style.css";
import { Boundary } from "./ui/boundary";
import { Layout } from "./ui/layout";
import { Failure } from "./ui/notice";

function Page() {
  return login.value === null ? <Login /> : <Inside />;
}

function Inside() {
  const { data, error } = useLive<WhoAmI>("whoami", undefined, 60_000);
  useEffect(() => {
    if (data !== undefined) me.value = data;
  }, [data]);
  const { parts } = here.value;
  const { title, page } = pageOf(parts);
  useEffect(() => {
    document.title = `${title} · Quorate`;
  }, [title]);
  // Parts of a page that belong to one thing must not show another one's state.
  const way = JSON.stringify(parts);
  return (
    <Layout>
      {me.value === undefined ? (
        error !== undefined && <Failure error={error} />
      ) : (
        <Boundary key={way}>{page}</Boundary>
      )}
    </Layout>
  );
}

listen();
void completeSignIn();
const root = document.getElementById("page");
if (root !== null) render(<Page />, root);
