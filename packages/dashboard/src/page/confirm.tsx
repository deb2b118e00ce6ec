/** Buttons that ask before they change the cluster, and show the equivalent command. */
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { scaleAction, type UserAction } from "../model/actions.ts";
import type { DashboardService } from "../protocol.ts";
import { performActions } from "./connection.ts";
import { canChangeCluster } from "./store.ts";

/** As many digits as `skein scale` takes. The cluster has a lower limit, and reports it. */
const REPLICAS_INPUT_MAX = 999_999_999;

interface Props {
  readonly action: UserAction;
  readonly question: string;
  /** Fields of the dialog. */
  readonly children?: ComponentChildren;
  readonly onOpen?: () => void;
}

export function ConfirmButton(props: Props) {
  const [isOpen, setOpen] = useState(false);
  if (!canChangeCluster.value) return null;
  const open = (): void => {
    props.onOpen?.();
    setOpen(true);
  };
  return (
    <>
      <button type="button" class="action" onClick={open}>
        {props.action.label}
      </button>
      {isOpen && <Dialog {...props} onClose={() => setOpen(false)} />}
    </>
  );
}

function Dialog({ action, question, children, onClose }: Props & { readonly onClose: () => void }) {
  const dialog = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => dialog.current?.showModal(), []);
  const submit = (event: Event): void => {
    event.preventDefault();
    dialog.current?.close();
    void performActions([action]);
  };
  return (
    <dialog class="confirm" ref={dialog} aria-label={question} onClose={onClose}>
      <form onSubmit={submit}>
        <b>{question}</b>
        {children}
        <code>{action.command}</code>
        <div class="actions">
          <button type="button" class="action" onClick={() => dialog.current?.close()}>
            Cancel
          </button>
          <button type="submit" class="action primary">
            {action.label}
          </button>
        </div>
      </form>
    </dialog>
  );
}

export function ScaleButton({
  service: { name, desired },
}: {
  readonly service: DashboardService;
}) {
  const [replicas, setReplicas] = useState("");
  return (
    <ConfirmButton
      action={scaleAction(name, Number(replicas), "Scale")}
      question={`Scale ${name}`}
      onOpen={() => setReplicas(String(desired))}
    >
      <label>
        Replicas{" "}
        <input
          type="number"
          class="field"
          required
          min={0}
          max={REPLICAS_INPUT_MAX}
          value={replicas}
          onInput={({ currentTarget }) => setReplicas(currentTarget.value)}
        />
      </label>
    </ConfirmButton>
  );
}
