import { type Address, timerMs } from '@millrace/base'
import { compressAsync } from '@millrace/records'
import { randomUUID } from 'node:crypto'
import { connect, type Socket, type TcpNetConnectOpts } from 'node:net'
import { performance } from 'node:perf_hooks'
import { type Duplex, PassThrough } from 'node:stream'
// The timer functions are imported rather than global, so that a test's fake timers do not freeze the client.
import { setImmediate, setInterval, setTimeout } from 'node:timers'
import { connect as connectTls } from 'node:tls'
import type { TlsConnector } from './security/tls.ts'
import { describeThrown } from './thrown.ts'
import type { ClientClock, ClientSocket, ClientTimer, ClientWorld, SocketHandler } from './world.ts'

/** The TCP keep-alive delay, which detects a dead broker even if no request is in flight. */
const KEEP_ALIVE_MS = 30_000

/** The production `ClientClock`. */
export const PROCESS_CLOCK: ClientClock = {
  now: () => performance.now(),
  wallMs: () => Date.now(),
  random: () => Math.random(),
  after: (ms, run) => new ProcessTimer(setTimeout(run, timerMs(ms))),
  every: (ms, run) => new ProcessTimer(setInterval(run, timerMs(ms))),
  afterReading: (run) => new ProcessTimer(setImmediate(run)),
}

/**
 * The production `ClientWorld`: the process that the client runs in. No other file of the client may use clocks, timers
 * or sockets.
 */
export const PROCESS: ClientWorld = {
  ...PROCESS_CLOCK,
  process: {},
  uuid: () => randomUUID(),
  compress: (codec, bytes, level) =>
    new Promise((resolve, reject) =>
      compressAsync(codec, bytes, level, (error, packed) =>
        error === null || error === undefined
          ? resolve(packed)
          : reject(error instanceof Error ? error : new Error(`${codec} failed`)),
      ),
    ),
  warn: (code, message) => process.emitWarning(message, { type: 'MillraceWarning', code }),
  connect: (to, tls, handler) => new ProcessSocket(openSocket(to, tls, handler), handler),
}

/** Starts connecting to a broker, and calls `onConnect` when the stream is ready for requests. */
export type CreateSocket = (broker: { readonly host: string; readonly port: number }, onConnect: () => void) => Duplex

/** Returns the production `ClientWorld`, but with connections that the application opens. */
export function withCustomSockets(createSocket: CreateSocket): ClientWorld {
  const open = ({ host, port }: Address, handler: SocketHandler): Duplex => {
    try {
      return createSocket({ host, port }, () => handler.opened())
    } catch (error) {
      return new PassThrough().destroy(new Error(describeThrown(error).message))
    }
  }
  return {
    ...PROCESS,
    connect: (to, _tls, handler) => {
      const socket = open(to, handler)
      socket.on('data', (chunk: Buffer) => handler.take(chunk))
      // Destroy the stream when the peer ends it, because a custom stream may otherwise stay half open.
      socket.on('end', () => socket.destroy())
      return new ProcessSocket(socket, handler)
    },
  }
}

function openSocket({ host, port }: Address, tls: TlsConnector | null, handler: SocketHandler): Socket {
  const options: TcpNetConnectOpts = {
    host,
    port,
    noDelay: true,
    onread: {
      buffer: () => handler.room(),
      callback: (bytes, buffer) => {
        handler.take(Buffer.from(buffer.buffer, buffer.byteOffset, bytes))
        return true
      },
    },
  }
  const socket = tls === null ? connect(options) : connectTls({ ...options, ...tls.to({ host, port }) })
  // Enable keep-alive only after connecting. Some systems, such as Wine, reject the option, and a rejection during the
  // connect would fail the connection.
  socket.once('connect', () => socket.setKeepAlive(true, KEEP_ALIVE_MS))
  socket.once(tls === null ? 'connect' : 'secureConnect', () => handler.opened())
  return socket
}

class ProcessTimer implements ClientTimer {
  private readonly timer: NodeJS.Timeout | NodeJS.Immediate

  constructor(timer: NodeJS.Timeout | NodeJS.Immediate) {
    this.timer = timer
  }

  cancel(): void {
    this.timer[Symbol.dispose]()
  }

  unref(): this {
    this.timer.unref()
    return this
  }
}

class ProcessSocket implements ClientSocket {
  private readonly socket: Duplex

  constructor(socket: Duplex, handler: SocketHandler) {
    this.socket = socket
    this.socket.on('error', (error) => handler.failed(error))
    this.socket.on('close', () => handler.closed())
  }

  write(parts: readonly Uint8Array[], written?: (error?: Error | null) => void): void {
    if (parts.length === 1) return void this.socket.write(parts[0], written)
    this.socket.cork()
    for (const [at, part] of parts.entries()) this.socket.write(part, at === parts.length - 1 ? written : undefined)
    this.socket.uncork()
  }

  destroy({ reset } = { reset: false }): void {
    if (reset && this.socket.writable) resetOnClose(this.socket)
    this.socket.destroy()
  }
}

interface SocketHandle {
  close: unknown
  readonly reset?: unknown
}

/**
 * Makes a socket send a TCP reset when it closes. It uses the TCP handle, because Node's `resetAndDestroy` throws for
 * TLS sockets. Other streams close as usual.
 */
function resetOnClose(socket: Duplex): void {
  const handle = (Reflect.get(socket, '_handle') ?? {}) as SocketHandle
  const tcp = (Reflect.get(handle, '_parent') ?? handle) as SocketHandle
  if (typeof tcp.reset === 'function') tcp.close = tcp.reset
}
