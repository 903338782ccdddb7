import { constants } from 'node:fs'
import { copyFile, link, mkdir, readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'

/** SSTables are immutable: once written, they are only deleted. */
const TABLE = /\.ldb$/
/** The info logs of the current and the previous run, and the lock file. */
const LEFT_OUT = /^(LOG|LOG\.old|LOCK)$/

/** Copies a closed database into a new directory. SSTables are hard-linked, so gigabytes take milliseconds. */
export async function copyClosed(from: string, to: string): Promise<void> {
  await rm(to, { recursive: true, force: true })
  await mkdir(to, { recursive: true })
  const names = (await readdir(from)).filter((name) => !LEFT_OUT.test(name))
  await Promise.all(names.map((name) => copy(join(from, name), join(to, name), TABLE.test(name))))
}

async function copy(from: string, to: string, isTable: boolean): Promise<void> {
  if (isTable)
    try {
      return await link(from, to)
    } catch {
      // Not all file systems support hard links.
    }
  await copyFile(from, to, constants.COPYFILE_FICLONE)
}
