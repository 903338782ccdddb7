import { type DirEntry, type Disk, readSmallFile } from '@millrace/base'
import { MemoryDisk, SystemClock } from '@millrace/runtime'
import { promised } from './promised.ts'

/** Copies the files below `folder` to another disk, one after the other, like a backup tool. */
export async function copiedDisk(from: Disk, folder: string): Promise<MemoryDisk> {
  const to = new MemoryDisk({ clock: new SystemClock() })
  await copyFolder(from, to, folder)
  return to
}

async function copyFolder(from: Disk, to: Disk, folder: string): Promise<void> {
  await promised<void>((done) => to.mkdir(folder, done))
  for (const { name, kind, size } of await promised<readonly DirEntry[]>((done) => from.list(folder, done))) {
    const path = `${folder}/${name}`
    if (kind === 'directory') await copyFolder(from, to, path)
    else {
      const bytes = await promised<Uint8Array | null>((done) => readSmallFile(from, path, done, 2 * size + 1_000_000))
      // The file may have been deleted since the folder was listed.
      if (bytes !== null) to.openNow(path, 'create').appendNow([bytes])
    }
  }
}
