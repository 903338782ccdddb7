import type { ByteHandler, ByteStream, ByteStreams, PeerHandler, Peers } from '@millrace/base'
import type { CallbackGate, Lifecycle } from './lifecycle.ts'

/** Wraps client connections so that they are closed when the simulated process exits. */
export function killableStreams(inner: ByteStreams, gate: CallbackGate, lifecycle: Lifecycle): ByteStreams {
  const open = new Set<ByteStream>()
  lifecycle.atEnd(() => {
    for (const stream of open) stream.close()
  })
  return {
    listen: (at, accept, done) => {
      const accepted = (stream: ByteStream): ByteHandler => {
        open.add(stream)
        const inside = new AcceptedHandler(gate, () => accept(gateStream(stream, gate)))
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
        if (error === null) lifecycle.atEnd(() => listener.close(() => undefined))
        gate.done(done)(error, listener)
      })
    },
    connect: (to, handler) => gateStream(inner.connect(to, new AcceptedHandler(gate, () => handler)), gate),
  }
}

/** Queues an accepted connection and its data while the process is paused, as the operating system would. */
class AcceptedHandler implements ByteHandler {
  private readonly gate: CallbackGate
  private handler: ByteHandler | null = null

  constructor(gate: CallbackGate, accept: () => ByteHandler) {
    this.gate = gate
    gate.run(() => (this.handler = accept()))()
  }

  opened(): void {
    this.gate.run(() => this.handler?.opened())()
  }

  data(chunk: Uint8Array): void {
    // The chunk is valid only during this call, so copy it if its delivery will be delayed.
    const bytes = this.gate.isOpen ? chunk : new Uint8Array(chunk)
    this.gate.run(() => this.handler?.data(bytes))()
  }

  drained(): void {
    this.gate.run(() => this.handler?.drained())()
  }

  closed(why: string): void {
    this.gate.run(() => this.handler?.closed(why))()
  }
}

/**
 * Wraps a stream so that its write callbacks pass through the gate, and so do not run while the process is paused or
 * after it has exited.
 */
function gateStream(stream: ByteStream, gate: CallbackGate): ByteStream {
  return {
    remote: stream.remote,
    get certificateSubject() {
      return stream.certificateSubject
    },
    write: (parts, written) => stream.write(parts, written === undefined ? undefined : gate.run(written)),
    pause: () => stream.pause(),
    resume: () => stream.resume(),
    close: () => stream.close(),
  }
}

/**
 * Wraps the connections to other nodes, so that their callbacks do not run while the process is paused or after it has
 * exited.
 */
export function killablePeers(inner: Peers, gate: CallbackGate): Peers {
  const inside = (handler: PeerHandler): PeerHandler => ({
    opened: (hello) => gate.run(() => handler.opened(hello))(),
    frame: (bytes) => gate.run(() => handler.frame(bytes))(),
    drained: gate.run(() => handler.drained()),
    closed: (why, detail) => gate.run(() => handler.closed(why, detail))(),
  })
  return {
    listen: (at, accept, done) => {
      const accepted: typeof accept = (hello, lane, stream) => {
        const result = accept(hello, lane, stream)
        return 'refused' in result ? result : { ...result, handler: inside(result.handler) }
      }
      inner.listen(at, accepted, gate.done(done))
    },
    open: (to, lane, hello, handler) => inner.open(to, lane, hello, inside(handler)),
    probe: (to, done, options) => inner.probe(to, (seen) => gate.run(() => done(seen))(), options),
  }
}
