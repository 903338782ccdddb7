import { IoError, formatAddress } from '@millrace/base'
import type { Address, ByteHandler, ByteStream, ByteStreams, Done, Listener } from '@millrace/base'
import { DeferredTurns } from '../turns.ts'
import { MemoryStream } from './memory-stream.ts'

type Accept = (stream: ByteStream) => ByteHandler

/** Byte streams within one process, without sockets. All users of the same object can connect to each other. */
export class MemoryStreams implements ByteStreams {
  private readonly turns = new DeferredTurns()
  private readonly listening = new Map<string, Accept>()
  private nextPort = 50_000
  private nextClientPort = 40_000

  listen(at: Address, accept: Accept, done: Done<Listener>): void {
    const address = { host: at.host, port: at.port === 0 ? this.nextPort++ : at.port }
    const key = formatAddress(address)
    if (this.listening.has(key)) {
      const error = new IoError('EADDRINUSE', key, 'the address is already in use')
      return this.turns.later(() => done(error, undefined as unknown as Listener))
    }
    this.listening.set(key, accept)
    const close = (closed: Done<void>): void => {
      if (this.listening.get(key) === accept) this.listening.delete(key)
      this.turns.later(() => closed(null))
    }
    this.turns.later(() => done(null, { address, close }))
  }

  connect(to: Address, handler: ByteHandler): ByteStream {
    const key = formatAddress(to)
    const near = new MemoryStream(key, this.turns)
    near.handler = handler
    this.turns.later(() => {
      const accept = this.listening.get(key)
      if (accept === undefined) near.finish(`connection refused: nothing listens at ${key}`)
      else if (!near.isClosed()) this.join(near, accept)
    })
    return near
  }

  private join(near: MemoryStream, accept: Accept): void {
    const far = new MemoryStream(`memory:${this.nextClientPort++}`, this.turns)
    far.handler = accept(far)
    near.open(far)
    far.open(near)
  }
}
