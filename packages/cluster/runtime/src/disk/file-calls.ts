import type fs from 'node:fs'

type Ended = (error: NodeJS.ErrnoException | null) => void

/** The functions of `node:fs` that tests replace to simulate failures or other operating systems. */
export interface FileCalls {
  open(path: string, flags: number, mode: number, done: (error: NodeJS.ErrnoException | null, fd: number) => void): void
  openSync(path: string, flags: number, mode: number): number
  readonly writevSync: typeof fs.writevSync
  readonly writev: typeof fs.writev
  readonly ftruncateSync: typeof fs.ftruncateSync
  readonly read: typeof fs.read
  readonly readSync: typeof fs.readSync
  fdatasync(fd: number, done: Ended): void
  fsync(fd: number, done: Ended): void
  close(fd: number, done: Ended): void
  closeSync(fd: number): void
  rename(from: string, to: string, done: Ended): void
  renameSync(from: string, to: string): void
}
