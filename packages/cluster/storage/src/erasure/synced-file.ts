import { type Disk, type File, fromCallback } from '@millrace/base'

/** Creates a file, lets `write` fill it, and syncs it. The file is closed in any case, but never removed. */
export async function writeSyncedFile(disk: Disk, path: string, write: (file: File) => Promise<void>): Promise<void> {
  const file = await fromCallback<File>((done) => disk.open(path, 'create', done))
  try {
    await write(file)
    await fromCallback<void>((done) => file.sync(done))
  } finally {
    await fromCallback<void>((done) => file.close(done))
  }
}
