import type { Socket } from 'node:net'
import { Duplex } from 'node:stream'
import { setImmediate } from 'node:timers'
import { totalLength } from '@millrace/base'
import { type ChunkReceiver, readInto } from '../../streams/socket-reads.ts'
import type { MessageSink } from '../frame-queue.ts'
import { OPENER_WINDOW_BYTES } from '../peer-service.ts'
import { DataWriter, MAX_DATA_BYTES, type Written } from './data-writer.ts'
import {
  DEFAULT_WINDOW_BYTES,
  encodeHeader,
  encodeSettings,
  encodeWindowUpdate,
  FLAG,
  FRAME,
  type FrameHeader,
  FrameReader,
  HEADER_BYTES,
  SETTING,
  STREAM_ID,
  UINT31,
} from './http2-frames.ts'
import { ReceiveWindow } from './receive-window.ts'

const PREFACE = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n')
/** With this private setting, a client promises to open only one stream. Other servers, and proxies, ignore it. */
const SINGLE_STREAM_SETTING = 0xf4_d5
/** The first bytes of a dedicated connection. */
export const DEDICATED_PREFACE: Buffer = Buffer.concat([
  PREFACE,
  encodeSettings([
    [SINGLE_STREAM_SETTING, 1],
    [SETTING.maxFrameSize, MAX_DATA_BYTES],
  ]),
])
/** A larger window would make pings and small appends wait longer on a saturated link. */
const MAX_CLIENT_WINDOW_BYTES = 2 * 1024 * 1024
/** A window update that shares a packet with a message saves both nodes a system call, so it is sent early. */
const SHARED_UPDATE_SHARE = 1 / 8
/** A connection is closed if this much is queued in either direction, as when a peer pings without reading. */
const MAX_QUEUED_BYTES = 3 * MAX_DATA_BYTES

/**
 * An HTTP/2 connection with a single stream, whose DATA frames and flow control bypass Node's HTTP/2. Node cuts data
 * into frames of 16 KiB and makes a callback for each. It still handles all other frames, which pass through
 * `control`.
 */
export class DedicatedConnection implements MessageSink {
  /** The stream that grpc-js gets instead of the socket. */
  readonly control: Duplex
  readonly #socket: Socket
  readonly #writer: DataWriter
  readonly #window: ReceiveWindow
  #receiver: ChunkReceiver | null = null
  /** The data that has arrived before the receiver. */
  #early = Buffer.alloc(0)
  /** How many bytes Node's HTTP/2 sent before the first `write`. */
  #indirectBytes = Infinity
  /** The rest of Node's own preface, which a client drops from its output. */
  #prefaceBytes: number
  /** Whether the settings of a client's preface are unacknowledged. Node did not send them, and expects no ack. */
  #expectsAck: boolean
  #isFlushScheduled = false

  /** A server must already have read {@link DEDICATED_PREFACE} from the socket. */
  constructor(socket: Socket, role: 'client' | 'server') {
    const isClient = role === 'client'
    this.#socket = socket
    this.#writer = new DataWriter(socket)
    this.#window = isClient
      ? new ReceiveWindow(OPENER_WINDOW_BYTES, MAX_CLIENT_WINDOW_BYTES)
      : new ReceiveWindow(DEFAULT_WINDOW_BYTES, DEFAULT_WINDOW_BYTES)
    this.#prefaceBytes = isClient ? PREFACE.length : 0
    this.#expectsAck = isClient
    this.control = linkedDuplex(socket, (frames) => this.#writeControl(frames))
    const frames = new FrameReader({
      data: (piece) => this.#onData(piece),
      dataEnded: (header) => this.#onDataEnded(header),
      frame: (header, bytes) => this.#onFrame(header, bytes),
      invalid: (problem) => this.#fail(problem),
    })
    if (isClient) socket.write(DEDICATED_PREFACE)
    else {
      this.control.push(PREFACE)
      frames.receive(DEDICATED_PREFACE.subarray(PREFACE.length))
    }
    readInto(socket, {
      receive: (chunk) => frames.receive(chunk),
      readTarget: () => {
        const bytes = frames.expectedDataBytes
        return bytes === 0 ? null : (this.#receiver?.readTarget()?.subarray(0, bytes) ?? null)
      },
    })
    socket.resume()
  }

  get writable(): boolean {
    return this.#socket.writable
  }

  get destroyed(): boolean {
    return this.#socket.destroyed
  }

  /** Passes all data of the stream to the receiver, including what has already arrived. */
  read(receiver: ChunkReceiver): void {
    this.#receiver = receiver
    receiver.receive(this.#early)
    this.#early = Buffer.alloc(0)
  }

  takeOver(sentBytes: number): void {
    this.#indirectBytes = sentBytes
    this.#writer.addSent(sentBytes)
  }

  /** Sends a small message at once, for the lowest latency. */
  tryWrite(parts: readonly Uint8Array[]): boolean {
    if (!this.#writer.canWriteNow(totalLength(parts))) return false
    this.#writer.writeNow(parts, this.#refillWindows(SHARED_UPDATE_SHARE))
    return true
  }

  /**
   * Sends in the next turn: the node thus starts its own journal write first, and the messages of two turns can share a
   * system call.
   */
  write(bytes: Uint8Array, written?: Written): void {
    this.#writer.add(bytes, written)
    if (this.#isFlushScheduled) return
    this.#isFlushScheduled = true
    setImmediate(this.#flush)
  }

  readonly #flush = (): void => {
    this.#isFlushScheduled = false
    this.#socket.cork()
    this.#updateWindows(SHARED_UPDATE_SHARE)
    this.#writer.flush()
    this.#socket.uncork()
  }

  #onData(piece: Uint8Array): void {
    this.#window.measure(piece.length, performance.now())
    if (this.#receiver !== null) this.#receiver.receive(piece)
    else if (this.#early.length > DEFAULT_WINDOW_BYTES) this.#fail('data without a call')
    else this.#early = Buffer.concat([this.#early, piece])
  }

  #onDataEnded(header: FrameHeader): void {
    this.#window.consume(header.length)
    this.#updateWindows(1 / 2)
    if ((header.flags & FLAG.endStream) !== 0)
      this.#forward(encodeHeader({ ...header, length: 0, flags: FLAG.endStream }))
  }

  #updateWindows(share: number): void {
    const frames = this.#refillWindows(share)
    if (frames !== null) this.#send(frames)
  }

  /** Returns the frames that refill the peer's windows, or null if less than this share of them is used. */
  #refillWindows(share: number): Buffer | null {
    const bytes = this.#window.refill(share)
    return bytes === 0 ? null : Buffer.concat([encodeWindowUpdate(0, bytes), encodeWindowUpdate(STREAM_ID, bytes)])
  }

  #onFrame({ length, type, flags, streamId }: FrameHeader, bytes: Buffer): void {
    if (type === FRAME.windowUpdate && length === 4) {
      // Node needs open windows until it has ended the stream, but all updates together would overflow them.
      if (this.#writer.allowedBytes(streamId) <= this.#indirectBytes) this.#forward(bytes)
      this.#writer.onWindowUpdate(streamId, bytes.readUInt32BE(HEADER_BYTES) & UINT31)
    } else if (type === FRAME.settings && (flags & FLAG.ack) !== 0 && this.#expectsAck) this.#expectsAck = false
    else {
      if (type === FRAME.settings) this.#writer.onSettings(bytes)
      this.#forward(bytes)
    }
  }

  #forward(frame: Buffer): void {
    if (this.control.readableLength > MAX_QUEUED_BYTES) this.#fail('more frames than this node can handle')
    else this.control.push(frame)
  }

  /** Node writes only whole frames, so DATA frames can go between any two of its writes. */
  #writeControl(frames: Buffer): void {
    this.#send(frames.subarray(this.#prefaceBytes))
    this.#prefaceBytes = Math.max(0, this.#prefaceBytes - frames.length)
  }

  #send(frames: Buffer): void {
    if (this.#socket.writableLength > MAX_QUEUED_BYTES) this.#fail('frames without reading the responses')
    else if (this.#socket.writable) this.#socket.write(frames)
  }

  #fail(problem: string): void {
    this.#socket.destroy(new Error(`the peer violates HTTP/2: it sent ${problem}`))
  }
}

/** Creates a stream that ends and closes together with the socket, in both directions. */
function linkedDuplex(socket: Socket, write: (bytes: Buffer) => void): Duplex {
  const duplex = new Duplex({
    allowHalfOpen: false,
    read: () => {},
    writev: (chunks, done) => {
      write(Buffer.concat(chunks.map(({ chunk }) => chunk as Buffer)))
      done()
    },
    final: (done) => {
      // A peer that never closes its side must not keep the process alive.
      socket.end().unref()
      done()
    },
    destroy: (error, done) => {
      socket.destroy()
      done(error)
    },
  })
  duplex.on('error', () => {})
  socket.on('error', (error) => duplex.destroy(error))
  socket.on('end', () => duplex.push(null))
  // After an orderly end, Node first reads the remaining frames, which may hold the status of the call.
  socket.on('close', () => void (socket.readableEnded || duplex.destroy()))
  return duplex
}
