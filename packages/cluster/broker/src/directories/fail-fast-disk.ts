import type { Disk, Done, File } from '@millrace/base'
import type { LogDirectory } from './log-directory.ts'

/**
 * Wraps the disk for access to the broker's small state files. If a call hangs, the wrapper marks the log directory as
 * stalled and fails the call, so that a hung disk cannot block startup, registration or shutdown.
 */
export function failFastDisk(disk: Disk, directories: readonly LogDirectory[]): Disk {
  const longestFirst = directories.toSorted((a, b) => b.path.length - a.path.length)
  const findDirectory = (path: string): LogDirectory | undefined =>
    longestFirst.find((candidate) => `${path}/`.startsWith(`${candidate.path}/`))
  const call = <T>(path: string, done: Done<T>, run: (on: Disk, ended: Done<T>) => void): void => {
    const directory = findDirectory(path)
    if (directory === undefined) run(disk, done)
    else if (directory.stalled || directory.failure !== null) directory.refuse(done)
    else run(directory.logs.disk, directory.failOnStall(done))
  }
  const diskFor = (path: string): Disk => findDirectory(path)?.logs.disk ?? disk
  return {
    open: (path, how, done) =>
      call<File>(
        path,
        (error, file) => done(error, error === null ? failFastFile(file, findDirectory(path)) : file),
        (on, ended) => on.open(path, how, ended),
      ),
    openBlocking: (path, how) => failFastFile(diskFor(path).openBlocking(path, how), findDirectory(path)),
    list: (path, done) => call(path, done, (on, ended) => on.list(path, ended)),
    mkdir: (path, done) => call(path, done, (on, ended) => on.mkdir(path, ended)),
    rename: (from, to, done) => call(from, done, (on, ended) => on.rename(from, to, ended)),
    renameBlocking: (from, to) => diskFor(from).renameBlocking(from, to),
    remove: (path, done) => call(path, done, (on, ended) => on.remove(path, ended)),
    syncDir: (path, done) => call(path, done, (on, ended) => on.syncDir(path, ended)),
    volume: (path, done) => call(path, done, (on, ended) => on.volume(path, ended)),
  }
}

/**
 * Wraps an open file so that its calls fail fast while the disk is stalled. The calls are still passed to the disk, so
 * that a `close` takes effect when the disk recovers.
 */
function failFastFile(file: File, directory: LogDirectory | undefined): File {
  if (directory === undefined) return file
  return {
    path: file.path,
    get size() {
      return file.size
    },
    appendBlocking: (parts) => file.appendBlocking(parts),
    readBlocking: (at, into) => file.readBlocking(at, into),
    setModifiedMs: (timeMs) => file.setModifiedMs(timeMs),
    truncateBlocking: (size) => file.truncateBlocking(size),
    writeAt: (at, parts, done) => file.writeAt(at, parts, directory.failOnStall(done)),
    read: (at, into, done) => file.read(at, into, directory.failOnStall(done)),
    sync: (done) => file.sync(directory.failOnStall(done)),
    close: (done) => file.close(directory.failOnStall(done)),
  }
}
