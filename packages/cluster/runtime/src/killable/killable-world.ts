import type { Disk, File, RaftStore, RaftStoreFactory, Timer, Timers, Tls, World } from '@millrace/base'
import { CallbackGate, Lifecycle, LatencyPath } from './lifecycle.ts'
import { killablePeers, killableStreams } from './killable-network.ts'
import { killableObjects } from './killable-objects.ts'

/**
 * A node's environment (`World`) that can be killed like a process. Killing it closes its sockets and timers, and
 * operations in progress never complete.
 */
export interface KillableWorld {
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

/** Lets a test delay a node's network events and disk events separately. */
export interface LatencyPaths {
  readonly network: LatencyPath
  readonly disk: LatencyPath
}

/**
 * Wraps every source of callbacks in a world, so that a killed or paused node runs no code. Killing the world does not
 * break the node's peer connections. The network must do that.
 */
export function killableWorld(
  inner: World,
  { network, disk }: LatencyPaths = { network: new LatencyPath(), disk: new LatencyPath() },
): KillableWorld {
  const lifecycle = new Lifecycle()
  const fromNetwork = new CallbackGate(network, lifecycle)
  const fromDisk = new CallbackGate(disk, lifecycle)
  const immediate = new CallbackGate(new LatencyPath(), lifecycle)
  const world: World = {
    ...inner,
    timers: killableTimers(inner.timers, lifecycle),
    disk: killableDisk(inner.disk, fromDisk, lifecycle),
    raftStore: killableStores(inner.raftStore, fromDisk, lifecycle),
    streams: killableStreams(inner.streams, fromNetwork, lifecycle),
    peers: killablePeers(inner.peers, fromNetwork),
    ...(inner.tls !== undefined && { tls: killableTls(inner, inner.tls, fromNetwork, lifecycle) }),
    ...(inner.openObjectStore !== undefined && {
      openObjectStore: killableObjects(inner.openObjectStore, fromNetwork, lifecycle),
    }),
    compute: {
      inflate: (codec, bytes, limit, done) => inner.compute.inflate(codec, bytes, limit, immediate.done(done)),
      compress: (codec, bytes, done) => inner.compute.compress(codec, bytes, immediate.done(done)),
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

function killableTls({ streams }: World, tls: Tls, gate: CallbackGate, lifecycle: Lifecycle): Tls {
  return {
    async streams(settings) {
      const secure = await tls.streams(settings)
      const both = { connect: streams.connect.bind(streams), listen: secure.listen.bind(secure) }
      return killableStreams(both, gate, lifecycle)
    },
    peers: (settings, nodes) => tls.peers(settings, nodes),
    certificates: () => tls.certificates(),
  }
}

/** Cancels the remaining timers on exit, because each would keep the process running. */
function killableTimers(inner: Timers, lifecycle: Lifecycle): Timers {
  const waiting = new Set<Timer>()
  lifecycle.atEnd(() => {
    for (const timer of waiting) timer.cancel()
    waiting.clear()
  })
  return {
    after: (delayUs, run) => {
      if (lifecycle.hasExited) return { cancel: () => undefined }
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

function killableFile(inner: File, gate: CallbackGate): File {
  return {
    get path() {
      return inner.path
    },
    get size() {
      return inner.size
    },
    appendBlocking: (parts) => inner.appendBlocking(parts),
    writeAt: (at, parts, done) => inner.writeAt(at, parts, gate.done(done)),
    readBlocking: (at, into) => inner.readBlocking(at, into),
    read: (at, into, done) => inner.read(at, into, gate.done(done)),
    disableReadahead: () => inner.disableReadahead?.() ?? false,
    deviceReadBytes: () => inner.deviceReadBytes?.() ?? 0,
    setModifiedMs: (timeMs) => inner.setModifiedMs(timeMs),
    truncateBlocking: (size) => inner.truncateBlocking(size),
    sync: (done) => inner.sync(gate.done(done)),
    close: (done) => inner.close(gate.done(done)),
  }
}

function killableDisk(inner: Disk, gate: CallbackGate, lifecycle: Lifecycle): Disk {
  return {
    open: (path, mode, done) =>
      inner.open(path, mode, (error, file) =>
        gate.enter(() => {
          if (lifecycle.hasExited) return error === null ? file.close(() => undefined) : undefined
          done(error, error === null ? killableFile(file, gate) : file)
        }),
      ),
    openBlocking: (path, mode) => killableFile(inner.openBlocking(path, mode), gate),
    renameBlocking: (from, to) => inner.renameBlocking(from, to),
    list: (path, done) => inner.list(path, gate.done(done)),
    mkdir: (path, done) => inner.mkdir(path, gate.done(done)),
    rename: (from, to, done) => inner.rename(from, to, gate.done(done)),
    remove: (path, done) => inner.remove(path, gate.done(done)),
    syncDir: (path, done) => inner.syncDir(path, gate.done(done)),
    volume: (path, done) => inner.volume(path, gate.done(done)),
  }
}

function killableStores(inner: RaftStoreFactory, gate: CallbackGate, lifecycle: Lifecycle): RaftStoreFactory {
  const wrap = (store: RaftStore): RaftStore => ({
    get waitsForSpace() {
      return store.waitsForSpace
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
