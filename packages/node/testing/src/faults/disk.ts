import { type Disk, type Done, type File, IoError } from '@millrace/base'

/**
 * A disk whose directories can be made to fail with I/O errors, like a broken device. For disk latency, see
 * `killableWorld`.
 */
export class FaultyDisk {
  readonly disk: Disk
  private readonly broken = new Set<string>()

  constructor(inner: Disk) {
    this.disk = this.wrap(inner)
  }

  fail(directory: string): void {
    this.broken.add(directory)
  }

  repair(directory: string): void {
    this.broken.delete(directory)
  }

  private failure(path: string): IoError | null {
    for (const directory of this.broken)
      if (path === directory || path.startsWith(`${directory}/`))
        return new IoError('EIO', path, 'the directory was set to fail')
    return null
  }

  private check(path: string): void {
    const failure = this.failure(path)
    if (failure !== null) throw failure
  }

  /** Wraps a callback so that it reports an error if the directory has failed by the time the operation completes. */
  private done<T>(path: string, done: Done<T>): Done<T> {
    return (error, value) => done(this.failure(path) ?? error, value)
  }

  private wrap(inner: Disk): Disk {
    const file = (of: File): File => this.wrapFile(of)
    return {
      open: (path, how, done) =>
        inner.open(path, how, (error, found) => {
          const failure = this.failure(path)
          if (failure === null) return done(error, error === null ? file(found) : found)
          if (error === null) found.close(() => undefined)
          done(failure, found)
        }),
      openBlocking: (path, how) => {
        this.check(path)
        return file(inner.openBlocking(path, how))
      },
      renameBlocking: (from, to) => {
        this.check(from)
        inner.renameBlocking(from, to)
      },
      list: (path, done) => inner.list(path, this.done(path, done)),
      mkdir: (path, done) => inner.mkdir(path, this.done(path, done)),
      rename: (from, to, done) => inner.rename(from, to, this.done(from, done)),
      remove: (path, done) => inner.remove(path, this.done(path, done)),
      syncDir: (path, done) => inner.syncDir(path, this.done(path, done)),
      volume: (path, done) => inner.volume(path, this.done(path, done)),
    }
  }

  private wrapFile(inner: File): File {
    const checked = <T>(call: () => T): T => {
      this.check(inner.path)
      return call()
    }
    return {
      get path() {
        return inner.path
      },
      get size() {
        return inner.size
      },
      appendBlocking: (parts) => checked(() => inner.appendBlocking(parts)),
      readBlocking: (at, into) => checked(() => inner.readBlocking(at, into)),
      setModifiedMs: (timeMs) => inner.setModifiedMs(timeMs),
      truncateBlocking: (size) => checked(() => inner.truncateBlocking(size)),
      writeAt: (at, parts, done) => inner.writeAt(at, parts, this.done(inner.path, done)),
      read: (at, into, done) => inner.read(at, into, this.done(inner.path, done)),
      sync: (done) => inner.sync(this.done(inner.path, done)),
      close: (done) => inner.close(done),
    }
  }
}
