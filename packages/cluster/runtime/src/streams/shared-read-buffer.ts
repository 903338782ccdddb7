import { Socket } from 'node:net'
import type { OnReadOpts } from 'node:net'

/** The max bytes that libuv reads at once. */
const READ_BYTES = 64 * 1024

/**
 * All sockets of this thread read into this buffer. A new buffer for every read would cost 0.1 to 0.2 s of CPU time per GB
 * for allocation and garbage collection, and a receiver that keeps a few bytes would keep the whole buffer.
 */
const readBuffer = Buffer.allocUnsafeSlow(READ_BYTES)

/** Receives the bytes of a socket. A chunk is valid only during the call, because the next read overwrites it. */
export interface ChunkReceiver {
  receive(chunk: Uint8Array): void
}

/** The option `onread` of `node:net` for a socket that reads into the shared buffer. */
export function readToSharedBuffer(receiver: ChunkReceiver): OnReadOpts {
  return {
    buffer: readBuffer,
    callback(bytes) {
      receiver.receive(readBuffer.subarray(0, bytes))
      return true
    },
  }
}

/** Private properties of Node's sockets: the connection's handle, and the server that counts the connection. */
interface SocketInternals {
  _handle: { useUserBuffer?: unknown } | null
  _server: unknown
}

/**
 * Returns a paused socket for an accepted connection that reads into the shared buffer. Node offers `onread` only for
 * sockets that connect, so the connection is moved into a new socket, created as Node's own server does it. In a version
 * of Node with other internals the accepted socket is returned and uses `data` events.
 */
export function withSharedBuffer(accepted: Socket, receiver: ChunkReceiver): Socket {
  const from = accepted as unknown as SocketInternals
  if (typeof from._handle?.useUserBuffer !== 'function') return accepted.on('data', (chunk) => receiver.receive(chunk))
  const onread = readToSharedBuffer(receiver)
  const socket = new Socket({ handle: from._handle, allowHalfOpen: true, pauseOnCreate: true, onread } as object)
  const to = socket as unknown as SocketInternals
  to._server = from._server
  from._handle = null
  from._server = null
  return socket
}
