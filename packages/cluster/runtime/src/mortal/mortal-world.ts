import type { Disk, File, RaftStore, RaftStoreFactory, Timer, Timers, Tls, World } from '@millrace/base'
import { Entrance, Life, Path } from './life.ts'
import { mortalPeers, mortalStreams } from './mortal-network.ts'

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
  const life = new Life()
  const fromNetwork = new Entrance(network, life)
  const fromDisk = new Entrance(disk, life)
  const atOnce = new Entrance(new Path(), life)
  const world: World = {
    ...inner,
    timers: mortalTimers(inner.timers, life),
    disk: mortalDisk(inner.disk, fromDisk, life),
    raftStore: mortalStores(inner.raftStore, fromDisk, life),
    streams: mortalStreams(inner.streams, fromNetwork, life),
    peers: mortalPeers(inner.peers, fromNetwork),
    ...(inner.tls !== undefined && { tls: mortalTls(inner, inner.tls, fromNetwork, life) }),
    compute: {
      inflate: (codec, bytes, limit, done) => inner.compute.inflate(codec, bytes, limit, atOnce.done(done)),
      compress: (codec, bytes, done) => inner.compute.compress(codec, bytes, atOnce.done(done)),
    },
  }
  return {
    world,
    die: () => life.end(),
    atEnd: (run) => life.atEnd(run),
    pause: () => life.pause(),
    resume: () => life.resume(),
  }
}

function mortalTls({ streams }: World, tls: Tls, entrance: Entrance, life: Life): Tls {
  return {
    streams: async (settings) =>
      mortalStreams(
        { connect: (to, handler) => streams.connect(to, handler), ...(await tls.streams(settings)) },
        entrance,
        life,
      ),
    peers: (settings, nodes) => tls.peers(settings, nodes),
    certificates: () => tls.certificates(),
  }
}

/** Cancels the remaining timers on exit, because each would keep the process running. */
function mortalTimers(inner: Timers, life: Life): Timers {
  const waiting = new Set<Timer>()
  life.atEnd(() => {
    for (const timer of waiting) timer.cancel()
    waiting.clear()
  })
  return {
    after: (delayUs, run) => {
      if (life.over) return { cancel: () => undefined }
      // A timer that expired during a pause can still be cancelled until its callback runs.
      const ended = life.run(() => {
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
    endOfTurn: (run) => inner.endOfTurn(life.run(run)),
  }
}

function mortalFile(inner: File, entrance: Entrance): File {
  return {
    get path() {
      return inner.path
    },
    get size() {
      return inner.size
    },
    appendNow: (parts) => inner.appendNow(parts),
    writeAt: (at, parts, done) => inner.writeAt(at, parts, entrance.done(done)),
    readNow: (at, into) => inner.readNow(at, into),
    read: (at, into, done) => inner.read(at, into, entrance.done(done)),
    truncateNow: (size) => inner.truncateNow(size),
    sync: (done) => inner.sync(entrance.done(done)),
    close: (done) => inner.close(entrance.done(done)),
  }
}

function mortalDisk(inner: Disk, entrance: Entrance, life: Life): Disk {
  return {
    open: (path, how, done) =>
      inner.open(path, how, (error, file) =>
        entrance.enter(() => {
          if (life.over) return error === null ? file.close(() => undefined) : undefined
          done(error, error === null ? mortalFile(file, entrance) : file)
        }),
      ),
    openNow: (path, how) => mortalFile(inner.openNow(path, how), entrance),
    renameNow: (from, to) => inner.renameNow(from, to),
    list: (path, done) => inner.list(path, entrance.done(done)),
    mkdir: (path, done) => inner.mkdir(path, entrance.done(done)),
    rename: (from, to, done) => inner.rename(from, to, entrance.done(done)),
    remove: (path, done) => inner.remove(path, entrance.done(done)),
    syncDir: (path, done) => inner.syncDir(path, entrance.done(done)),
    volume: (path, done) => inner.volume(path, entrance.done(done)),
  }
}

function mortalStores(inner: RaftStoreFactory, entrance: Entrance, life: Life): RaftStoreFactory {
  const wrap = (store: RaftStore): RaftStore => ({
    get waitsForRoom() {
      return store.waitsForRoom
    },
    load: (done) => store.load(entrance.done(done)),
    write: (change, done) => store.write(change, entrance.done(done)),
    read: (from, to, maxBytes, done) => store.read(from, to, maxBytes, entrance.done(done)),
    close: (done) => store.close(entrance.done(done)),
  })
  return {
    open: (path, done) =>
      inner.open(path, (error, store) => {
        if (error !== null) return entrance.done(done)(error, store)
        life.atEnd(() => store.close(() => undefined))
        entrance.done(done)(null, wrap(store))
      }),
  }
}
