import type { Disk, Done, File } from '@millrace/base'
import type { LogDirectory } from './log-directory.ts'

/**
 * The disk for the broker's own small files in its log directories. A call that hangs makes its directory stalled, and then fails, so that no start,
 * registration or shutdown waits for it.
 */
export function stallProofDisk(disk: Disk, directories: readonly LogDirectory[]): Disk {
  const longestFirst = directories.toSorted((a, b) => b.path.length - a.path.length)
  const directoryOf = (path: string): LogDirectory | undefined =>
    longestFirst.find((one) => `${path}/`.startsWith(`${one.path}/`))
  const call = <T>(path: string, done: Done<T>, run: (on: Disk, ended: Done<T>) => void): void => {
    const directory = directoryOf(path)
    if (directory === undefined) run(disk, done)
    else if (directory.stalled || directory.failure !== null) directory.refuse(done)
    else run(directory.logs.disk, directory.untilStalled(done))
  }
  const diskOf = (path: string): Disk => directoryOf(path)?.logs.disk ?? disk
  return {
    open: (path, how, done) =>
      call<File>(
        path,
        (error, file) => done(error, error === null ? stallProofFile(file, directoryOf(path)) : file),
        (on, ended) => on.open(path, how, ended),
      ),
    openNow: (path, how) => stallProofFile(diskOf(path).openNow(path, how), directoryOf(path)),
    list: (path, done) => call(path, done, (on, ended) => on.list(path, ended)),
    mkdir: (path, done) => call(path, done, (on, ended) => on.mkdir(path, ended)),
    rename: (from, to, done) => call(from, done, (on, ended) => on.rename(from, to, ended)),
    renameNow: (from, to) => diskOf(from).renameNow(from, to),
    remove: (path, done) => call(path, done, (on, ended) => on.remove(path, ended)),
    syncDir: (path, done) => call(path, done, (on, ended) => on.syncDir(path, ended)),
    volume: (path, done) => call(path, done, (on, ended) => on.volume(path, ended)),
  }
}

/** Its calls are made also during a stall, so that it is closed when the disk responds again. */
function stallProofFile(file: File, directory: LogDirectory | undefined): File {
  if (directory === undefined) return file
  return {
    path: file.path,
    get size() {
      return file.size
    },
    appendNow: (parts) => file.appendNow(parts),
    readNow: (at, into) => file.readNow(at, into),
    truncateNow: (size) => file.truncateNow(size),
    writeAt: (at, parts, done) => file.writeAt(at, parts, directory.untilStalled(done)),
    read: (at, into, done) => file.read(at, into, directory.untilStalled(done)),
    sync: (done) => file.sync(directory.untilStalled(done)),
    close: (done) => file.close(directory.untilStalled(done)),
  }
}
