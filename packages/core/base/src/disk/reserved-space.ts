import { IoError } from '../errors/errors.ts'
import { tryAppend } from './small-file.ts'
import type { Disk, File } from '../world/world.ts'

/** The names of the files that reserve space in a log directory, for the running node and for its next start. */
const FILES = { running: 'reserved-space', startup: 'reserved-startup-space' }
/**
 * The file is filled with repetitions of this many random bytes. Zeros would use no space on a file system with
 * compression.
 */
const PIECE_BYTES = 64 * 1024
/** An upper bound on the bytes that a node writes at startup, excluding journal replay. */
const START_BYTES = 16 * 1024 * 1024

/**
 * A file that reserves disk space. It is deleted when the disk is full, and recreated once there is room.
 *
 * Without it, a completely full disk would even prevent deleting segments, because the new log start offset must first
 * be written to a checkpoint or the journal. Whatever has filled the disk may take the released space too, so a second
 * file is deleted only at startup, which must write to the metadata log.
 */
export class ReservedSpace {
  private readonly disk: Disk
  private readonly path: string
  private state: 'unknown' | 'held' | 'making' | 'released' = 'unknown'
  private fileBytes = 0

  constructor(disk: Disk, directory: string, purpose: keyof typeof FILES) {
    this.disk = disk
    this.path = `${directory}/${FILES[purpose]}`
  }

  get heldBytes(): number {
    return this.state === 'held' ? this.fileBytes : 0
  }

  /** Checks whether an earlier process has left the file behind. */
  detect(done: () => void): void {
    this.disk.open(this.path, 'read', (error, file) => {
      if (error !== null) return done()
      this.state = 'held'
      this.fileBytes = file.size
      file.close(() => done())
    })
  }

  /** Creates the file. `done` receives the I/O error, or null on success. */
  create(bytes: number, done: (refused: IoError | null) => void): void {
    this.state = 'making'
    this.fileBytes = bytes
    this.disk.open(this.path, 'create', (error, file) => {
      const refused = error ?? this.fill(file)
      if (error === null) file.close(() => undefined)
      // Check the state again, because `release` may have been called while the file was being opened.
      if (refused === null && this.state === 'making') this.state = 'held'
      else this.remove()
      done(refused)
    })
  }

  release(): void {
    if (this.state !== 'released') this.remove()
  }

  private fill(file: File): IoError | null {
    const piece = new Uint8Array(Math.min(PIECE_BYTES, this.fileBytes))
    for (let at = 0, x = 1; at < piece.length; at++) piece[at] = (x = (Math.imul(x, 1664525) + 1013904223) | 0) >>> 24
    const parts: Uint8Array[] = []
    for (let left = this.fileBytes; left > 0; left -= piece.length) parts.push(piece.subarray(0, left))
    return tryAppend(file, parts)
  }

  /** Empties the file at once, which frees the space, and deletes it later. */
  private remove(): void {
    this.state = 'released'
    try {
      this.disk.openBlocking(this.path, 'create').close(() => undefined)
    } catch (error) {
      if (!(error instanceof IoError)) throw error
    }
    this.disk.remove(this.path, () => undefined)
  }
}

/**
 * Deletes the reserved files if the disk has too little space for startup. Call this before writing anything to a log
 * directory.
 */
export function freeSpaceForStartup(disk: Disk, directory: string, done: () => void): void {
  disk.volume(directory, (error, volume) => {
    if (error !== null || volume.freeBytes >= START_BYTES) return done()
    disk.remove(`${directory}/${FILES.running}`, () => disk.remove(`${directory}/${FILES.startup}`, () => done()))
  })
}
