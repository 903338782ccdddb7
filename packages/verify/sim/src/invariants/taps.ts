import type { Entry, Peers, PeerStream, RaftStore, RaftStoreFactory, RaftStoreState, RaftWrite } from '@millrace/base'
import { Hello } from '@millrace/rpc'

/** Observes the calls of a Raft store. It sees each result before the node does. */
export interface RaftStoreTap {
  opened(): void
  loaded(state: RaftStoreState): void
  read(entries: readonly Entry[]): void
  writing(change: RaftWrite): void
  written(change: RaftWrite): void
}

/** Wraps Raft stores, so that `createTap` sees all calls. */
export function tapRaftStores(stores: RaftStoreFactory, createTap: () => RaftStoreTap): RaftStoreFactory {
  return {
    open: (path, done) =>
      stores.open(path, (error, store) => {
        if (error !== null) return done(error, store)
        const tap = createTap()
        tap.opened()
        done(null, tapStore(store, tap))
      }),
  }
}

function tapStore(store: RaftStore, tap: RaftStoreTap): RaftStore {
  return {
    get waitsForSpace() {
      return store.waitsForSpace
    },
    load: (done) =>
      store.load((error, state) => {
        if (error === null) tap.loaded(state)
        done(error, state)
      }),
    write: (change, done) => {
      tap.writing(change)
      store.write(change, (error, value) => {
        if (error === null) tap.written(change)
        done(error, value)
      })
    },
    // oxlint-disable-next-line max-params -- the signature of RaftStore.
    read: (from, to, maxBytes, done) =>
      store.read(from, to, maxBytes, (error, entries) => {
        if (error === null) tap.read(entries)
        done(error, entries)
      }),
    close: (done) => store.close(done),
  }
}

/** Called for each sent frame. `to` is null until the accepting node has responded with its hello. */
export type SentFrame = (from: Hello, to: Hello | null, frame: Uint8Array) => void

/** Wraps peers, so that `sent` sees all frames on streams with this purpose. */
export function tapPeers(peers: Peers, purpose: Hello['purpose'], sent: SentFrame): Peers {
  return {
    // oxlint-disable-next-line max-params -- the signature of Peers.
    listen: (at, accept, done) =>
      peers.listen(
        at,
        (bytes, lane, stream) => {
          const to = tryDecodeHello(bytes)
          if (to?.purpose !== purpose) return accept(bytes, lane, stream)
          // Filled in below, because this node's hello message is not known until `accept` returns.
          const own: { hello: Hello | null } = { hello: null }
          const answer = accept(
            bytes,
            lane,
            tapStream(stream, (frame) => own.hello && sent(own.hello, to, frame)),
          )
          if ('hello' in answer) own.hello = tryDecodeHello(answer.hello)
          return answer
        },
        done,
      ),
    open: (to, lane, bytes, handler) => {
      const from = tryDecodeHello(bytes)
      if (from?.purpose !== purpose) return peers.open(to, lane, bytes, handler)
      let other: Hello | null = null
      const stream = peers.open(to, lane, bytes, {
        opened: (hello) => {
          other = tryDecodeHello(hello)
          handler.opened(hello)
        },
        frame: (frame) => handler.frame(frame),
        drained: () => handler.drained(),
        closed: (why, detail) => handler.closed(why, detail),
      })
      return tapStream(stream, (frame) => sent(from, other, frame))
    },
    probe: (to, done) => peers.probe(to, done),
  }
}

function tapStream(stream: PeerStream, sent: (frame: Uint8Array) => void): PeerStream {
  return {
    send: (frame) => {
      sent(frame)
      return stream.send(frame)
    },
    sendParts: (parts) => {
      sent(Buffer.concat(parts))
      return stream.sendParts(parts)
    },
    get queuedBytes() {
      return stream.queuedBytes
    },
    close: (reason) => stream.close(reason),
  }
}

function tryDecodeHello(bytes: Uint8Array): Hello | null {
  try {
    return Hello.decode(bytes)
  } catch {
    return null
  }
}
