import { open, readFile } from 'node:fs/promises'
import type { FileHandle } from 'node:fs/promises'
import { dirname } from 'node:path'
import { assert, type Disk, type Done } from '@millrace/base'
import { NodeDisk } from '../disk/node-disk.ts'
import { currentSystem } from '../system.ts'
import { decodeState, encodeState } from './stored-state.ts'
import type { StoredState } from './stored-state.ts'
import { FILE_MODE } from '../disk/file-modes.ts'

/**
 * The file has two slots, each for one version of the state. A slot fills a whole page, so that a write torn by a power
 * loss cannot damage the other slot.
 */
const SLOT_BYTES = 4096
const SLOTS = 2

/**
 * The file `quorum-state`, which holds a second copy of the `StoredState`. Comparing it with LevelDB's copy reveals
 * whether LevelDB has lost writes.
 *
 * The file's two slots are overwritten alternately, and the newest slot with a valid checksum wins. The file never
 * grows, so a sync changes no file system metadata and costs only one write.
 */
export class QuorumStateFile {
  private readonly handle: FileHandle

  constructor(handle: FileHandle) {
    this.handle = handle
  }

  /** Creates or replaces the file with this state. It is on disk when the promise is fulfilled. */
  static async create(path: string, state: StoredState): Promise<QuorumStateFile> {
    const temporary = `${path}.tmp`
    const handle = await open(temporary, 'w', FILE_MODE)
    try {
      await writeSlot(handle, slot(state), slotAt(state.sequence))
      await writeSlot(handle, Buffer.alloc(SLOT_BYTES, ' '), slotAt(state.sequence + 1))
      await handle.sync()
      await rename(temporary, path)
      await syncDirectory(dirname(path))
    } catch (error) {
      await handle.close()
      throw error
    }
    return new QuorumStateFile(handle)
  }

  static async open(path: string): Promise<QuorumStateFile> {
    return new QuorumStateFile(await open(path, 'r+'))
  }

  /** Writes the state into the older slot. It is on disk when the promise is fulfilled. */
  async write(state: StoredState): Promise<void> {
    // The Raft log must reach the disk before this file does. On some systems, LevelDB's sync leaves the log in the
    // drive's cache. An extra sync of this file flushes that cache before the new state is written.
    if (!currentSystem().levelFlushesDrive) await this.handle.datasync()
    await writeSlot(this.handle, slot(state), slotAt(state.sequence))
    await this.handle.datasync()
  }

  close(): Promise<void> {
    return this.handle.close()
  }
}

/** The newest state in the file; `missing` if there is no file, `corrupt` if neither slot can be read. */
export async function readQuorumState(path: string): Promise<StoredState | 'missing' | 'corrupt'> {
  let bytes: Buffer
  try {
    bytes = await readFile(path)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return 'missing'
    throw error
  }
  const first = decodeState(bytes.subarray(0, SLOT_BYTES))
  const second = decodeState(bytes.subarray(SLOT_BYTES))
  if (first === null || second === null) return first ?? second ?? 'corrupt'
  return first.sequence > second.sequence ? first : second
}

/** Syncs a directory, so that the names of its files are on disk. */
export function syncDirectory(path: string): Promise<void> {
  return onDisk((disk, done) => disk.syncDir(path, done))
}

/** Renames a file or directory, even if another process briefly has it open. */
export function rename(from: string, to: string): Promise<void> {
  return onDisk((disk, done) => disk.rename(from, to, done))
}

function onDisk(call: (disk: Disk, done: Done<void>) => void): Promise<void> {
  return new Promise((resolve, reject) => call(new NodeDisk(), (error) => (error === null ? resolve() : reject(error))))
}

function slot(state: StoredState): Buffer {
  const line = encodeState(state)
  assert(
    line.length <= SLOT_BYTES,
    `the quorum state has ${line.length} bytes, more than the ${SLOT_BYTES} of its slot`,
  )
  const padded = Buffer.alloc(SLOT_BYTES, ' ')
  line.copy(padded)
  return padded
}

function slotAt(sequence: number): number {
  return (sequence % SLOTS) * SLOT_BYTES
}

async function writeSlot(handle: FileHandle, bytes: Buffer, at: number): Promise<void> {
  const { bytesWritten } = await handle.write(bytes, 0, bytes.length, at)
  if (bytesWritten < bytes.length)
    throw new Error(`only ${bytesWritten} of ${bytes.length} bytes of quorum-state were written`)
}
