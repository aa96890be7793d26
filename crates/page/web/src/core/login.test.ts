import { beforeEach, expect, test, vi } from "vitest";
import { bearerOf, login, loginProblem, setLogin, signOut, withLogin } from "./login";
import { refresh, revoke, type Tokens } from "./openid";
import { RequestError } from "./transport";

vi.mock("./openid");

const VALID: Tokens = {
  provider: "corp",
  access: "old",
  refresh: "r1",
  id: "id",
  subject: "ann",
  refreshAtMs: undefined,
};
const DUE: Tokens = { ...VALID, refreshAtMs: 0 };
const NEXT: Tokens = { ...VALID, access: "new", refresh: "r2" };

const echo = (header: string | null) => Promise.resolve(header);
const refuse = () => Promise.reject(new RequestError(401, "Not_Authorized", true));

beforeEach(() => {
  vi.resetAllMocks();
  vi.mocked(refresh).mockResolvedValue(NEXT);
  setLogin(bearerOf(DUE), DUE);
});

test("requests share one refresh", async () => {
  expect(await Promise.all([withLogin(echo), withLogin(echo)])).toEqual(["Bearer new", "Bearer new"]);
  expect(refresh).toHaveBeenCalledTimes(1);
});

test("a refused token is refreshed once, and a second refusal ends the login", async () => {
  setLogin(bearerOf(VALID), VALID);
  expect(await withLogin((header) => (header === "Bearer old" ? refuse() : echo(header)))).toBe("Bearer new");
  await expect(withLogin(refuse)).rejects.toThrow("Not_Authorized");
  expect(refresh).toHaveBeenCalledTimes(2);
  expect(login.value).toBeNull();
});

test.each([
  [0, "Bearer old"],
  [503, "Bearer old"],
  [400, null],
])("after a refresh that fails with status %i, the login is %s", async (status, expected) => {
  vi.mocked(refresh).mockRejectedValue(new RequestError(status, "failed"));
  expect(await withLogin(echo).catch(() => null)).toBe(expected);
  expect(login.value).toBe(expected);
});

test("a refresh in flight does not undo a sign-out, and its token is revoked", async () => {
  await Promise.all([withLogin(echo), signOut()]);
  expect(login.value).toBeNull();
  expect(revoke).toHaveBeenCalledWith(NEXT);
});

test("a failed revocation is reported", async () => {
  vi.mocked(revoke).mockRejectedValue(new RequestError(503, "failed"));
  await signOut();
  expect(login.value).toBeNull();
  expect(loginProblem.value).toContain("perhaps not at the identity provider");
});
