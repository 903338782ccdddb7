import type { DirEntry, Disk, DiskCall, Done, File, OpenMode, Removal, Volume } from '@millrace/base'
import type { IoScheduler } from './io-scheduler.ts'
import { type IoPolicy, NO_BYTES, ScheduledFile, type ViewState } from './scheduled-file.ts'

/**
 * A view of a disk that routes calls through an {@link IoScheduler}, using the I/O classes of its policy. While the
 * disk is stalled, synchronous calls throw `DiskStalled`.
 */
export class ScheduledDisk implements Disk {
  readonly removeGradually?: NonNullable<Disk['removeGradually']>
  readonly #disk: Disk
  readonly #view: ViewState

  constructor(disk: Disk, io: IoScheduler, policy: IoPolicy) {
    this.#disk = disk
    this.#view = { io, policy, outputs: new Set() }
    const { removeGradually } = disk
    if (removeGradually !== undefined)
      this.removeGradually = (path, maxBytes, done) =>
        this.#step(path, (ended) => removeGradually(path, maxBytes, ended), done)
  }

  open(path: string, how: OpenMode, done: Done<File>): void {
    this.#run<File>(
      path,
      (ended) => this.#disk.open(path, how, ended),
      (error, file) => done(error, error === null ? new ScheduledFile(file, this.#view) : file),
    )
  }

  openBlocking(path: string, how: OpenMode): File {
    this.#view.io.watchdog.checkResponsive(path)
    return new ScheduledFile(this.#disk.openBlocking(path, how), this.#view)
  }

  list(path: string, done: Done<readonly DirEntry[]>): void {
    this.#run(path, (ended, progressed) => this.#disk.list(path, ended, progressed), done)
  }

  mkdir(path: string, done: Done<void>): void {
    this.#run(path, (ended) => this.#disk.mkdir(path, ended), done)
  }

  rename(from: string, to: string, done: Done<void>): void {
    this.#run(from, (ended) => this.#disk.rename(from, to, ended), done)
  }

  renameBlocking(from: string, to: string): void {
    this.#view.io.watchdog.checkResponsive(from)
    this.#disk.renameBlocking(from, to)
  }

  remove(path: string, done: Done<void>): void {
    this.#runRemoval(path, (ended) => this.#disk.remove(path, ended), done)
  }

  syncDir(path: string, done: Done<void>): void {
    this.#run(path, (ended) => this.#disk.syncDir(path, ended), done)
  }

  volume(path: string, done: Done<Volume>): void {
    this.#run(path, (ended) => this.#disk.volume(path, ended), done)
  }

  #step(path: string, run: DiskCall<Removal>['run'], done: Done<Removal>): void {
    this.#runRemoval(path, run, (error, removal) => {
      const next = error === null ? removal.next : null
      if (next === null) return done(error, removal)
      done(null, { ...removal, next: (maxBytes, later) => this.#step(path, (ended) => next(maxBytes, ended), later) })
    })
  }

  #runRemoval<T>(path: string, run: DiskCall<T>['run'], done: Done<T>): void {
    this.#view.io.run({ ioClass: this.#view.policy.removals, isBackground: true, path, bytes: NO_BYTES, run, done })
  }

  #run<T>(path: string, run: DiskCall<T>['run'], done: Done<T>): void {
    const { io, policy } = this.#view
    io.run({ ioClass: policy.names, path, bytes: NO_BYTES, run, done })
  }
}
