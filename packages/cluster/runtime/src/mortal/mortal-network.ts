import type { ByteHandler, ByteStream, ByteStreams, PeerHandler, Peers } from '@millrace/base'
import type { Entrance, Life } from './life.ts'

/** The connections of clients. They are closed when the process exits. */
export function mortalStreams(inner: ByteStreams, entrance: Entrance, life: Life): ByteStreams {
  const open = new Set<ByteStream>()
  life.atEnd(() => {
    for (const stream of open) stream.close()
  })
  return {
    listen: (at, accept, done) => {
      const accepted = (stream: ByteStream): ByteHandler => {
        open.add(stream)
        const inside = new AcceptedHandler(entrance, () => accept(insideOf(stream, entrance)))
        return {
          opened: () => inside.opened(),
          data: (chunk) => inside.data(chunk),
          drained: () => inside.drained(),
          closed: (why) => {
            open.delete(stream)
            inside.closed(why)
          },
        }
      }
      inner.listen(at, accepted, (error, listener) => {
        if (error === null) life.atEnd(() => listener.close(() => undefined))
        entrance.done(done)(error, listener)
      })
    },
    connect: (to, handler) => insideOf(inner.connect(to, new AcceptedHandler(entrance, () => handler)), entrance),
  }
}

/** The operating system accepts connections even while a process is paused. The process receives them and their data when it resumes. */
class AcceptedHandler implements ByteHandler {
  private readonly entrance: Entrance
  private handler: ByteHandler | null = null

  constructor(entrance: Entrance, accept: () => ByteHandler) {
    this.entrance = entrance
    entrance.run(() => (this.handler = accept()))()
  }

  opened(): void {
    this.entrance.run(() => this.handler?.opened())()
  }

  data(chunk: Uint8Array): void {
    // A chunk is valid only during the call.
    const bytes = this.entrance.isOpen ? chunk : new Uint8Array(chunk)
    this.entrance.run(() => this.handler?.data(bytes))()
  }

  drained(): void {
    this.entrance.run(() => this.handler?.drained())()
  }

  closed(why: string): void {
    this.entrance.run(() => this.handler?.closed(why))()
  }
}

/** The stream as the process sees it: its callbacks enter the process like all others. */
function insideOf(stream: ByteStream, entrance: Entrance): ByteStream {
  return {
    remote: stream.remote,
    get certificateSubject() {
      return stream.certificateSubject
    },
    write: (parts, written) => stream.write(parts, written === undefined ? undefined : entrance.run(written)),
    pause: () => stream.pause(),
    resume: () => stream.resume(),
    close: () => stream.close(),
  }
}

/** The connections to other nodes. */
export function mortalPeers(inner: Peers, entrance: Entrance): Peers {
  const inside = (handler: PeerHandler): PeerHandler => ({
    opened: (hello) => entrance.run(() => handler.opened(hello))(),
    frame: (bytes) => entrance.run(() => handler.frame(bytes))(),
    drained: entrance.run(() => handler.drained()),
    closed: (why, detail) => entrance.run(() => handler.closed(why, detail))(),
  })
  return {
    listen: (at, accept, done) => {
      const accepted: typeof accept = (hello, lane, stream) => {
        const answer = accept(hello, lane, stream)
        return 'refused' in answer ? answer : { ...answer, handler: inside(answer.handler) }
      }
      inner.listen(at, accepted, entrance.done(done))
    },
    open: (to, lane, hello, handler) => inner.open(to, lane, hello, inside(handler)),
    probe: (to, done) => inner.probe(to, (seen) => entrance.run(() => done(seen))()),
  }
}
