/**
 * Passes sockets over an IPC channel without acknowledgements. `process.send` waits for one after
 * each socket, and the two wake-ups cost more than the socket does. This uses the channel's
 * internal pipe, so the receiver must be ready to ask again in the ordinary way.
 */
import type { ChildProcess } from "node:child_process";
import type { TcpBinding, TcpHandle } from "../../dataplane/shell/sockets/raw-tcp.ts";

/** The end of such a message. Linux ends a read after the bytes that came with a descriptor. */
const MESSAGE_END = '"unacknowledged":true}\n';

interface ChannelPipe {
  onread: (bytes: ArrayBuffer | undefined) => void;
  /** The socket that came with the current read. */
  pendingHandle: TcpHandle | null | undefined;
  writeLatin1String(request: object, text: string, handle: TcpHandle): number;
}

/**
 * Sends `{ id, unacknowledged: true }` to the parent, and closes `handle` afterwards. Returns false
 * if it has done neither.
 */
export function sendUnacknowledged(binding: TcpBinding, id: number, handle: TcpHandle): boolean {
  const pipe = findChannelPipe(process);
  if (pipe === undefined) return false;
  const request = binding.write();
  binding.writeIsTaken();
  // A write with a handle always completes later.
  request.oncomplete = () => handle.close();
  return pipe.writeLatin1String(request, `{"id":${id},${MESSAGE_END}`, handle) === 0;
}

/** Returns a queue that gets each such socket before its message is emitted. */
export function receiveUnacknowledged(binding: TcpBinding, child: ChildProcess): TcpHandle[] {
  const received: TcpHandle[] = [];
  const pipe = findChannelPipe(child);
  if (pipe === undefined) return received;
  const { onread } = pipe;
  pipe.onread = (bytes) => {
    const handle = pipe.pendingHandle;
    const text =
      handle && bytes ? Buffer.from(bytes).toString("latin1", 0, binding.lastRead()) : "";
    if (handle && text.endsWith(MESSAGE_END)) {
      pipe.pendingHandle = null;
      received.push(handle);
    }
    onread.call(pipe, bytes);
  };
  return received;
}

function findChannelPipe(owner: object): ChannelPipe | undefined {
  const symbols = Object.getOwnPropertySymbols(owner);
  const key = symbols.find(({ description }) => description === "kChannelHandle");
  // Cast: the pipe is untyped, and its methods are checked here.
  const pipe = key && (Reflect.get(owner, key) as ChannelPipe | null | undefined);
  const isKnown = typeof pipe?.onread === "function" && "writeLatin1String" in pipe;
  return isKnown ? pipe : undefined;
}
