import { type DirEntry, type Disk, type Done, type File, IoError, type OpenMode, type Volume } from '@millrace/base'
import type { DiskCall, DiskWatchdog } from './disk-watchdog.ts'

/** A synchronous call was not made, because it would block the event loop. Like any shortage it has changed nothing, and can be retried. */
export class DiskStalled extends IoError {
  constructor(path: string) {
    super('EAGAIN', path, 'the disk is stalled')
  }
}

/** A disk whose calls all go through a {@link DiskWatchdog}. While it is stalled, synchronous calls throw {@link DiskStalled}. */
export class WatchedDisk implements Disk {
  private readonly disk: Disk
  private readonly watchdog: DiskWatchdog
  private readonly isSyncAwaited: (path: string) => boolean

  /** `isSyncAwaited` returns whether clients wait for the syncs of a file. */
  constructor(disk: Disk, watchdog: DiskWatchdog, isSyncAwaited: (path: string) => boolean) {
    this.disk = disk
    this.watchdog = watchdog
    this.isSyncAwaited = isSyncAwaited
  }

  open(path: string, how: OpenMode, done: Done<File>): void {
    this.runAwaited<File>(
      path,
      (ended) => this.disk.open(path, how, ended),
      (error, file) => done(error, error === null ? this.wrap(file) : file),
    )
  }

  openBlocking(path: string, how: OpenMode): File {
    checkResponsive(this.watchdog, path)
    return this.wrap(this.disk.openBlocking(path, how))
  }

  list(path: string, done: Done<readonly DirEntry[]>): void {
    this.runAwaited(path, (ended, progressed) => this.disk.list(path, ended, progressed), done)
  }

  mkdir(path: string, done: Done<void>): void {
    this.runAwaited(path, (ended) => this.disk.mkdir(path, ended), done)
  }

  rename(from: string, to: string, done: Done<void>): void {
    this.runAwaited(from, (ended) => this.disk.rename(from, to, ended), done)
  }

  renameBlocking(from: string, to: string): void {
    checkResponsive(this.watchdog, from)
    this.disk.renameBlocking(from, to)
  }

  remove(path: string, done: Done<void>): void {
    this.watchdog.run({ kind: 'background', path, run: (ended) => this.disk.remove(path, ended) }, done)
  }

  syncDir(path: string, done: Done<void>): void {
    this.runAwaited(path, (ended) => this.disk.syncDir(path, ended), done)
  }

  volume(path: string, done: Done<Volume>): void {
    this.runAwaited(path, (ended) => this.disk.volume(path, ended), done)
  }

  private runAwaited<T>(path: string, run: DiskCall<T>['run'], done: Done<T>): void {
    this.watchdog.run({ kind: 'awaited', path, run }, done)
  }

  private wrap(file: File): File {
    return new WatchedFile(file, this.watchdog, this.isSyncAwaited(file.path) ? 'awaited' : 'background')
  }
}

class WatchedFile implements File {
  readonly path: string
  private readonly file: File
  private readonly watchdog: DiskWatchdog
  private readonly syncKind: DiskCall<void>['kind']
  private readonly openedSize: number
  /** The size at the last sync; null before the first. An earlier process may have left all of the file unsynced. */
  private syncedSize: number | null = null
  /** Calls that are queued or in flight. The file is closed after them. */
  private calls = 0
  private closing: (() => void) | null = null

  constructor(file: File, watchdog: DiskWatchdog, syncKind: DiskCall<void>['kind']) {
    this.path = file.path
    this.file = file
    this.watchdog = watchdog
    this.syncKind = syncKind
    this.openedSize = file.size
  }

  get size(): number {
    return this.file.size
  }

  sizeBlocking(): number {
    checkResponsive(this.watchdog, this.path)
    return this.file.sizeBlocking?.() ?? this.size
  }

  appendBlocking(parts: readonly Uint8Array[]): void {
    checkResponsive(this.watchdog, this.path)
    this.file.appendBlocking(parts)
  }

  writeAt(at: number, parts: readonly Uint8Array[], done: Done<void>): void {
    this.run({ kind: 'urgent', path: this.path, run: (ended) => this.file.writeAt(at, parts, ended) }, done)
  }

  read(at: number, into: Uint8Array, done: Done<number>): void {
    this.run({ kind: 'awaited', path: this.path, run: (ended) => this.file.read(at, into, ended) }, done)
  }

  readBlocking(at: number, into: Uint8Array): number {
    checkResponsive(this.watchdog, this.path)
    return this.file.readBlocking(at, into)
  }

  truncateBlocking(size: number): void {
    checkResponsive(this.watchdog, this.path)
    this.file.truncateBlocking(size)
  }

  sync(done: Done<void>, kind = this.syncKind): void {
    const bytes = Math.max(0, this.size - (this.syncedSize ?? 0))
    this.syncedSize = this.size
    this.run({ kind, path: this.path, bytes, run: (ended) => this.file.sync(ended) }, done)
  }

  syncAppends(done: Done<void>): void {
    this.syncedSize ??= this.openedSize
    this.sync(done, 'urgent')
  }

  close(done: Done<void>): void {
    const earlier = this.closing
    const close = (): void =>
      this.watchdog.run({ kind: 'closing', path: this.path, run: (ended) => this.file.close(ended) }, done)
    if (this.calls === 0) return close()
    this.closing = () => {
      earlier?.()
      close()
    }
  }

  closeBlocking(): void {
    if (this.file.closeBlocking === undefined || this.calls > 0 || this.watchdog.stalled) this.close(() => undefined)
    else this.file.closeBlocking()
  }

  private run<T>(call: DiskCall<T>, done: Done<T>): void {
    this.calls++
    this.watchdog.run(call, (error, value) => {
      const { closing } = this
      if (--this.calls === 0 && closing !== null) {
        this.closing = null
        closing()
      }
      done(error, value)
    })
  }
}

/**
 * Syncs a file while all producers of the directory wait for that. Like a write of the journal it is never queued, so the caller must limit
 * these calls. The file must have been on disk when it was opened.
 */
export function syncAppends(file: File, done: Done<void>): void {
  if (file instanceof WatchedFile) file.syncAppends(done)
  else file.sync(done)
}

function checkResponsive({ abandoned, stalled }: DiskWatchdog, path: string): void {
  if (abandoned !== null) throw abandoned
  if (stalled) throw new DiskStalled(path)
}
