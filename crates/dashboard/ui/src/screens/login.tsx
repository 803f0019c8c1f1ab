// Shown in place of any screen while the server asks for its token. The URL stays, so a link survives the login.

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { needsLogin, request, type Failure } from "../api";
import { Field } from "../components/filters";
import { Page } from "../components/layout";
import { FailureNotice } from "../components/loaded";

export function Login(): VNode {
  const [failure, setFailure] = useState<Failure>();
  const submit = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault();
    const answer = await request("api/v1/login", { token: new FormData(event.target as HTMLFormElement).get("token") });
    setFailure(answer.failure);
    needsLogin.set(Boolean(answer.failure));
  };
  return (
    <main class="login">
      <Page title="Log in to BigFleet" question="A session lasts 12 hours.">
        <form onSubmit={(event) => void submit(event)}>
          <Field label="Token">
            {(id) => <input id={id} name="token" type="password" autocomplete="current-password" required autofocus />}
          </Field>
          <button class="primary">Log in</button>
        </form>
        {failure && <FailureNotice failure={failure} />}
      </Page>
    </main>
  );
}
