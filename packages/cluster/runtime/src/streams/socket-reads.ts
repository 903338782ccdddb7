import { Socket } from 'node:net'

const TLS_RECORD_BYTES = 16 * 1024

/**
 * All plaintext sockets of this thread read into this buffer. Allocating a buffer per read would cost 0.1 to 0.2 s of
 * CPU time per GB, including garbage collection. It would also let a small slice pin a whole buffer in memory.
 */
const sharedBuffer = Buffer.allocUnsafeSlow(64 * 1024)

/** Receives the bytes of a socket. */
export interface ChunkReceiver {
  /** Receives a chunk, which is valid only during the call because the next read may overwrite it. */
  receive(chunk: Uint8Array): void
  /** See `ByteHandler.readTarget`. */
  readTarget(): Uint8Array | null
}

interface Handle {
  useUserBuffer?(buffer: Uint8Array): void
}

/** The private properties in which Node keeps the option `onread`. */
let onreadSymbols: readonly (symbol | undefined)[] | null = null
/** Points the stream that was read last back to its usual buffer. */
let resetLastStream: (() => void) | null = null

/**
 * If an exception escapes from a read's callback or the ticks after it, Node's native side keeps the previous buffer.
 * In a process that survives, such as a test runner, the next read would overwrite a delivered message or freed memory.
 */
function onUncaughtException(): void {
  resetLastStream?.()
  resetLastStream = null
}

/**
 * Passes the bytes of a connected socket to the receiver without allocating memory. Nothing is passed while the socket
 * is paused.
 */
export function readInto(socket: Socket, receiver: ChunkReceiver): void {
  // A TLS socket needs its own buffer: any call on it can trigger decryption, even while another socket's receiver is
  // using the shared buffer.
  enableOnread(socket, 'encrypted' in socket ? Buffer.allocUnsafeSlow(TLS_RECORD_BYTES) : sharedBuffer, receiver)
}

/**
 * Enables Node's `onread` option through private properties, because Node offers it only for outgoing sockets. If those
 * internals change, all bytes arrive in `data` events instead.
 */
function enableOnread(stream: Socket, usual: Uint8Array, receiver: ChunkReceiver): void {
  stream.on('data', (chunk: Buffer) => receiver.receive(chunk))
  const handle = Reflect.get(stream, findSymbol(stream, 'kHandle') ?? '_handle') as Handle | null | undefined
  if (onreadSymbols === null) process.on('uncaughtExceptionMonitor', onUncaughtException)
  onreadSymbols ??= ['kBuffer', 'kBufferCb', 'kBufferGen'].map((name) => findSymbol(new Socket(), name))
  const [buffer, callback, next] = onreadSymbols
  if (handle?.useUserBuffer === undefined || !buffer || !callback || !next) return
  const reset = (): void => {
    if (stream.destroyed) return
    Reflect.set(stream, buffer, usual)
    handle.useUserBuffer?.(usual)
  }
  stream.once('close', () => {
    if (resetLastStream === reset) resetLastStream = null
  })
  const onRead = (bytes: number, into: Uint8Array): boolean => {
    resetLastStream = reset
    const chunk = into.subarray(0, bytes)
    // TLS keeps delivering data that it read before a pause. Queue those bytes in the stream, and queue
    // later bytes behind them to keep the order.
    if (stream.readableFlowing !== true || stream.readableLength > 0) return stream.push(Buffer.from(chunk))
    receiver.receive(chunk)
    return true
  }
  // Read directly into the receiver's buffer, unless the stream has queued bytes that must be delivered first.
  const nextBuffer = (): Uint8Array => (stream.readableLength > 0 ? usual : (receiver.readTarget() ?? usual))
  Object.assign(stream, { [callback]: onRead, [next]: nextBuffer })
  reset()
}

function findSymbol(owner: object, name: string): symbol | undefined {
  return Object.getOwnPropertySymbols(owner).find(({ description }) => description === name)
}
