import { randomUUID } from 'node:crypto'
import { constants, existsSync, realpathSync } from 'node:fs'
import { copyFile, link, mkdir, readdir, readFile, rename, rm, stat, writeFile } from 'node:fs/promises'
import { hostname } from 'node:os'
import { join, resolve } from 'node:path'
import { PROCESS_CLOCK } from '@millrace/client/internal'
import { ClassicLevel } from 'classic-level'
import type { Database, World } from './world.ts'

/** The production `World`: the process that the worker runs in, with its state in LevelDB. */
export const PROCESS: World = {
  ...PROCESS_CLOCK,
  uuid: () => randomUUID(),
  disk: {
    identify: (directory) => `${hostname()}:${realpathSync(directory)}`,
    mkdir: async (directory) => void (await mkdir(directory, { recursive: true })),
    list: (directory) => readdir(directory),
    modifiedAt: async (path) => (await stat(path)).mtimeMs,
    readFile: (path) => readFile(path),
    writeFile: (path, content) => writeFile(path, content, { flush: true }),
    rename,
    remove: (path) => rm(path, { recursive: true, force: true }),
    hasDatabase: (directory) => existsSync(join(directory, 'CURRENT')),
    openDatabase,
    copyDatabase,
  },
}

/**
 * The databases that this process has open. LevelDB refuses to open one twice, but it then closes a descriptor of the
 * lock file, and with that POSIX releases the lock against other processes.
 */
const OPEN_PATHS = new Set<string>()

async function openDatabase(directory: string): Promise<Database> {
  const path = resolve(directory)
  if (OPEN_PATHS.has(path)) throw Object.assign(new Error(`${path} is already open`), { code: 'LEVEL_LOCKED' })
  const level = new ClassicLevel<Buffer, Buffer>(path, { keyEncoding: 'buffer', valueEncoding: 'buffer' })
  OPEN_PATHS.add(path)
  await level.open().catch((error: Error) => {
    OPEN_PATHS.delete(path)
    throw error.cause ?? error
  })
  level.once('closed', () => OPEN_PATHS.delete(path))
  return {
    get isOpen() {
      return level.status === 'open'
    },
    get: (key) => level.getSync(key),
    entries: async (range) => (await level.iterator<Uint8Array, Buffer>(range).all()) as [Buffer, Buffer][],
    async write(changes) {
      const batch = level.batch()
      for (const [key, value] of changes)
        if (value === null) batch.del(key)
        else batch.put(key, value)
      await batch.write()
    },
    size: (gte, lt) => level.approximateSize(gte, lt),
    close: () => level.close(),
  }
}

/** The files that a database copy omits: LevelDB's info logs and lock file. */
const LEFT_OUT = /^(LOG|LOG\.old|LOCK)$/

/** Copies a database. SSTables are immutable, so they are hard-linked, and gigabytes take only milliseconds. */
async function copyDatabase(from: string, to: string): Promise<void> {
  await mkdir(to, { recursive: true })
  const names = (await readdir(from)).filter((name) => !LEFT_OUT.test(name))
  const transfer = (name: string): Promise<void> => {
    const copy = (): Promise<void> => copyFile(join(from, name), join(to, name), constants.COPYFILE_FICLONE)
    // Not all file systems support hard links.
    return name.endsWith('.ldb') ? link(join(from, name), join(to, name)).catch(copy) : copy()
  }
  await Promise.all(names.map(transfer))
}
