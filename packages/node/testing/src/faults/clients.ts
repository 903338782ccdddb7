import { setImmediate } from 'node:timers'
import type { Address, ByteHandler, ByteStream, ByteStreams, Done, Listener } from '@millrace/base'
import type { Cut } from '@millrace/runtime'

type Acceptor = Pick<ByteStreams, 'listen'>
type Accept = (stream: ByteStream) => ByteHandler

interface Listening {
  readonly inner: Acceptor
  readonly at: Address
  readonly accept: Accept
  /** The open listener, or null while the client network is cut in `broken` mode. */
  listener: Listener | null
}

/** The network between one node and its clients. It can be cut, and stays cut across node restarts. */
export class ClientNetwork implements ByteStreams {
  private readonly inner: ByteStreams
  private readonly listening = new Set<Listening>()
  private readonly links = new Set<ClientLink>()
  private state: Cut | null = null

  constructor(inner: ByteStreams) {
    this.inner = inner
  }

  listen(at: Address, accept: Accept, done: Done<Listener>): void {
    this.over(this.inner).listen(at, accept, done)
  }

  /** Applies this network's faults to the connections of another acceptor, such as a TLS listener. */
  over(inner: Acceptor): ByteStreams {
    return {
      connect: (to, handler) => this.connect(to, handler),
      listen: (at, accept, done) => this.listenOn(inner, { at, accept }, done),
    }
  }

  private listenOn(inner: Acceptor, { at, accept }: Pick<Listening, 'at' | 'accept'>, done: Done<Listener>): void {
    inner.listen(at, this.wrapAccept(accept), (error, listener) => {
      if (error !== null) return done(error, listener)
      const entry: Listening = { inner, at: listener.address, accept, listener }
      this.listening.add(entry)
      if (this.state === 'broken') stopListening(entry)
      const close = (closed: Done<void>): void => {
        this.listening.delete(entry)
        if (entry.listener === null) setImmediate(() => closed(null))
        else entry.listener.close(closed)
      }
      done(null, { address: listener.address, close })
    })
  }

  connect(to: Address, handler: ByteHandler): ByteStream {
    return this.inner.connect(to, handler)
  }

  /**
   * Cuts the network. With `silent`, existing and new connections stay open but carry no data. With `broken`,
   * connections are closed and new ones refused.
   */
  cut(how: Cut): void {
    this.state = how
    if (how === 'silent') for (const link of this.links) link.hold()
    else {
      for (const entry of this.listening) stopListening(entry)
      for (const link of this.links) link.close()
    }
  }

  /** Restores the network and delivers the data that was held back. Resolves when new connections are accepted. */
  async heal(): Promise<void> {
    this.state = null
    for (const link of this.links) link.release()
    await Promise.all([...this.listening].map((entry) => this.listenAgain(entry)))
  }

  private listenAgain(entry: Listening): Promise<void> {
    if (entry.listener !== null) return Promise.resolve()
    return new Promise((resolve, reject) =>
      entry.inner.listen(entry.at, this.wrapAccept(entry.accept), (error, listener) => {
        if (error !== null) return reject(error)
        entry.listener = listener
        // The node may have stopped, or the network may have been partitioned again.
        if (!this.listening.has(entry) || this.state === 'broken') stopListening(entry)
        resolve()
      }),
    )
  }

  private wrapAccept(accept: Accept): Accept {
    return (stream) => {
      const link = new ClientLink(stream, () => this.links.delete(link))
      this.links.add(link)
      if (this.state === 'silent') link.hold()
      link.handler = accept(link)
      return link
    }
  }
}

function stopListening(entry: Listening): void {
  entry.listener?.close(() => undefined)
  entry.listener = null
}

interface Written {
  readonly parts: readonly Uint8Array[]
  readonly written: (() => void) | undefined
}

/** A client's connection. While it is held, the node can neither read from it nor write to it. */
class ClientLink implements ByteStream, ByteHandler {
  handler: ByteHandler | null = null
  readonly remote: string
  private readonly stream: ByteStream
  private readonly ended: () => void
  private held = false
  private paused = false
  private unsent: Written[] = []

  constructor(stream: ByteStream, ended: () => void) {
    this.stream = stream
    this.remote = stream.remote
    this.ended = ended
  }

  get certificateSubject(): string | undefined {
    return this.stream.certificateSubject
  }

  hold(): void {
    this.held = true
    this.stream.pause()
  }

  release(): void {
    if (!this.held) return
    this.held = false
    const waited = this.unsent.length > 0
    for (const { parts, written } of this.unsent.splice(0)) this.stream.write(parts, written)
    if (!this.paused) this.stream.resume()
    if (waited) this.handler?.drained()
  }

  write(parts: readonly Uint8Array[], written?: () => void): boolean {
    if (!this.held) return this.stream.write(parts, written)
    this.unsent.push({ parts, written })
    return false
  }

  pause(): void {
    this.paused = true
    this.stream.pause()
  }

  resume(): void {
    this.paused = false
    if (!this.held) this.stream.resume()
  }

  close(): void {
    this.stream.close()
  }

  opened(): void {
    this.handler?.opened()
  }

  data(chunk: Uint8Array): void {
    this.handler?.data(chunk)
  }

  drained(): void {
    if (!this.held) this.handler?.drained()
  }

  closed(why: string): void {
    this.ended()
    // Call `written` for the unsent parts, so that the node can reuse their memory.
    for (const { written } of this.unsent.splice(0)) written?.()
    this.handler?.closed(why)
  }
}
