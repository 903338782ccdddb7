import { type DirEntry, type Disk, readSmallFile } from '@millrace/base'
import { MemoryDisk, SystemClock } from '@millrace/runtime'
import { promised } from './promised.ts'

/** Copies the files below `directory` to another disk, one after the other, like a backup tool. */
export async function copiedDisk(from: Disk, directory: string): Promise<MemoryDisk> {
  const to = new MemoryDisk({ clock: new SystemClock() })
  await copyDirectory(from, to, directory)
  return to
}

async function copyDirectory(from: Disk, to: Disk, directory: string): Promise<void> {
  await promised<void>((done) => to.mkdir(directory, done))
  for (const { name, kind, size } of await promised<readonly DirEntry[]>((done) => from.list(directory, done))) {
    const path = `${directory}/${name}`
    if (kind === 'directory') await copyDirectory(from, to, path)
    else {
      const bytes = await promised<Uint8Array | null>((done) => readSmallFile(from, path, done, 2 * size + 1_000_000))
      // The file may have been deleted since the directory was listed.
      if (bytes !== null) to.openBlocking(path, 'create').appendBlocking([bytes])
    }
  }
}
