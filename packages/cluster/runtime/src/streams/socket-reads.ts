import type { Socket } from 'node:net'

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

/** The private properties in which Node keeps the option `onread`. */
const ONREAD_SYMBOLS = ['kBuffer', 'kBufferCb', 'kBufferGen']

interface SocketInternals {
  readonly _handle?: { useUserBuffer?(buffer: Uint8Array): void } | null
}

/**
 * Passes the bytes of a connected socket to the receiver without allocating memory. Nothing is passed while the socket
 * is paused.
 *
 * This enables Node's `onread` option through private properties, because Node offers it only for outgoing connections.
 * If those internals change, all bytes arrive in `data` events instead.
 */
export function readInto(socket: Socket, receiver: ChunkReceiver): void {
  socket.on('data', (chunk: Buffer) => receiver.receive(chunk))
  const handle = (socket as SocketInternals)._handle
  const symbols = Object.getOwnPropertySymbols(socket)
  const [buffer, callback, next] = ONREAD_SYMBOLS.map((name) => symbols.find(({ description }) => description === name))
  if (handle?.useUserBuffer === undefined || !buffer || !callback || !next) return
  // A TLS socket needs its own buffer: any call on it can trigger decryption, even while another socket's receiver is
  // using the shared buffer.
  const usual = 'encrypted' in socket ? Buffer.allocUnsafeSlow(TLS_RECORD_BYTES) : sharedBuffer
  const onRead = (bytes: number, into: Uint8Array): boolean => {
    const chunk = into.subarray(0, bytes)
    // A TLS socket keeps decrypting data that it read before a pause. Queue those bytes in the socket, and queue later
    // bytes behind them to keep the order.
    if (socket.readableFlowing !== true || socket.readableLength > 0) return socket.push(Buffer.from(chunk))
    receiver.receive(chunk)
    return true
  }
  // Read directly into the receiver's buffer, unless the socket has queued bytes that must be delivered first.
  const nextBuffer = (): Uint8Array => (socket.readableLength > 0 ? usual : (receiver.readTarget() ?? usual))
  Object.assign(socket, { [buffer]: usual, [callback]: onRead, [next]: nextBuffer })
  handle.useUserBuffer(usual)
}
