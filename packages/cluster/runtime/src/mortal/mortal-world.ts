import type { Disk, File, RaftStore, RaftStoreFactory, Timer, Timers, Tls, World } from '@millrace/base'
import { CallbackGate, Lifecycle, Path } from './lifecycle.ts'
import { mortalPeers, mortalStreams } from './mortal-network.ts'
import { mortalObjects } from './mortal-objects.ts'

/** A world that can be killed like a process: its sockets and timers are closed, and operations in progress never complete. */
export interface MortalWorld {
  readonly world: World
  /** Kills the world. Idempotent. */
  die(): void
  /** Calls `run` when the world is killed, or immediately if it already was. */
  atEnd(run: () => void): void
  /** Stops the world like SIGSTOP: nothing reaches the node until `resume`. */
  pause(): void
  /** Resumes the node, and delivers the queued events in order. */
  resume(): void
}

/** The paths to a node that can add latency. */
export interface Paths {
  readonly network: Path
  readonly disk: Path
}

/**
 * Wraps everything through which a node is called, so that a killed or paused node does nothing. Connections between nodes are broken by their
 * own network.
 */
export function mortalWorld(
  inner: World,
  { network, disk }: Paths = { network: new Path(), disk: new Path() },
): MortalWorld {
  const lifecycle = new Lifecycle()
  const fromNetwork = new CallbackGate(network, lifecycle)
  const fromDisk = new CallbackGate(disk, lifecycle)
  const atOnce = new CallbackGate(new Path(), lifecycle)
  const world: World = {
    ...inner,
    timers: mortalTimers(inner.timers, lifecycle),
    disk: mortalDisk(inner.disk, fromDisk, lifecycle),
    raftStore: mortalStores(inner.raftStore, fromDisk, lifecycle),
    streams: mortalStreams(inner.streams, fromNetwork, lifecycle),
    peers: mortalPeers(inner.peers, fromNetwork),
    ...(inner.tls !== undefined && { tls: mortalTls(inner, inner.tls, fromNetwork, lifecycle) }),
    ...(inner.openObjectStore !== undefined && {
      openObjectStore: mortalObjects(inner.openObjectStore, fromNetwork, lifecycle),
    }),
    compute: {
      inflate: (codec, bytes, limit, done) => inner.compute.inflate(codec, bytes, limit, atOnce.done(done)),
      compress: (codec, bytes, done) => inner.compute.compress(codec, bytes, atOnce.done(done)),
    },
  }
  return {
    world,
    die: () => lifecycle.end(),
    atEnd: (run) => lifecycle.atEnd(run),
    pause: () => lifecycle.pause(),
    resume: () => lifecycle.resume(),
  }
}

function mortalTls({ streams }: World, tls: Tls, gate: CallbackGate, lifecycle: Lifecycle): Tls {
  return {
    streams: async (settings) =>
      mortalStreams(
        { connect: (to, handler) => streams.connect(to, handler), ...(await tls.streams(settings)) },
        gate,
        lifecycle,
      ),
    peers: (settings, nodes) => tls.peers(settings, nodes),
    certificates: () => tls.certificates(),
  }
}

/** Cancels the remaining timers on exit, because each would keep the process running. */
function mortalTimers(inner: Timers, lifecycle: Lifecycle): Timers {
  const waiting = new Set<Timer>()
  lifecycle.atEnd(() => {
    for (const timer of waiting) timer.cancel()
    waiting.clear()
  })
  return {
    after: (delayUs, run) => {
      if (lifecycle.over) return { cancel: () => undefined }
      // A timer that expired during a pause can still be cancelled until its callback runs.
      const ended = lifecycle.run(() => {
        if (waiting.delete(timer)) run()
      })
      const timer = inner.after(delayUs, ended)
      waiting.add(timer)
      return {
        cancel: () => {
          waiting.delete(timer)
          timer.cancel()
        },
      }
    },
    endOfTurn: (run) => inner.endOfTurn(lifecycle.run(run)),
  }
}

function mortalFile(inner: File, gate: CallbackGate): File {
  return {
    get path() {
      return inner.path
    },
    get size() {
      return inner.size
    },
    appendNow: (parts) => inner.appendNow(parts),
    writeAt: (at, parts, done) => inner.writeAt(at, parts, gate.done(done)),
    readNow: (at, into) => inner.readNow(at, into),
    read: (at, into, done) => inner.read(at, into, gate.done(done)),
    truncateNow: (size) => inner.truncateNow(size),
    sync: (done) => inner.sync(gate.done(done)),
    close: (done) => inner.close(gate.done(done)),
  }
}

function mortalDisk(inner: Disk, gate: CallbackGate, lifecycle: Lifecycle): Disk {
  return {
    open: (path, how, done) =>
      inner.open(path, how, (error, file) =>
        gate.enter(() => {
          if (lifecycle.over) return error === null ? file.close(() => undefined) : undefined
          done(error, error === null ? mortalFile(file, gate) : file)
        }),
      ),
    openNow: (path, how) => mortalFile(inner.openNow(path, how), gate),
    renameNow: (from, to) => inner.renameNow(from, to),
    list: (path, done) => inner.list(path, gate.done(done)),
    mkdir: (path, done) => inner.mkdir(path, gate.done(done)),
    rename: (from, to, done) => inner.rename(from, to, gate.done(done)),
    remove: (path, done) => inner.remove(path, gate.done(done)),
    syncDir: (path, done) => inner.syncDir(path, gate.done(done)),
    volume: (path, done) => inner.volume(path, gate.done(done)),
  }
}

function mortalStores(inner: RaftStoreFactory, gate: CallbackGate, lifecycle: Lifecycle): RaftStoreFactory {
  const wrap = (store: RaftStore): RaftStore => ({
    get waitsForRoom() {
      return store.waitsForRoom
    },
    load: (done) => store.load(gate.done(done)),
    write: (change, done) => store.write(change, gate.done(done)),
    read: (from, to, maxBytes, done) => store.read(from, to, maxBytes, gate.done(done)),
    close: (done) => store.close(gate.done(done)),
  })
  return {
    open: (path, done) =>
      inner.open(path, (error, store) => {
        if (error !== null) return gate.done(done)(error, store)
        lifecycle.atEnd(() => store.close(() => undefined))
        gate.done(done)(null, wrap(store))
      }),
  }
}
