// Searches the files of test clusters for erased data.
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { Disk } from '@millrace/base'
import type { ErasureStatus } from '@millrace/client'
import { codec, inflate, recordsSection, splitBatches } from '@millrace/records'
import type { TestCluster } from '@millrace/testing'
import { expect } from 'vitest'
import { connectTo, jsonLines, run } from './command.ts'

export const [ERASED, KEPT] = ['Ada Lovelace', 'Grace Hopper']
export const WAIT = { timeout: 40_000, interval: 50 }

/** Runs `millrace erase`, and returns what it says about the erasures. */
export async function erase(cluster: TestCluster, ...args: string[]): Promise<ErasureStatus[]> {
  const ended = await run(['erase', '--yes', '--json', ...args, ...connectTo(cluster)])
  expect(ended).toMatchObject({ code: 0 })
  return jsonLines<ErasureStatus>(ended)
}

export async function contents(cluster: TestCluster, topic: string): Promise<string[]> {
  const records = await cluster.records(topic)
  return records.map(({ partition, offset, key, value }) => `${partition}@${offset} ${key}=${value}`)
}

export const withoutErased = (lines: readonly string[]) => lines.filter((line) => !line.includes(ERASED))

/** Also searches the decompressed batches of segments and packs. */
function contains(path: string, bytes: Buffer, text: string): boolean {
  const batches = /\.(log|pack)\b/.test(path) && !path.includes('metadata') ? splitBatches(bytes) : []
  const records = batches.map((batch) =>
    Buffer.from(inflate(codec(batch, 0) ?? 'none', recordsSection(batch, 0), 1 << 24)),
  )
  return [bytes, ...records].some((content) => content.includes(text))
}

export async function readFiles(disk: Disk, directory: string): Promise<Map<string, Buffer>> {
  const files = new Map<string, Buffer>()
  for (const entry of await promisify(disk.list.bind(disk))(directory)) {
    const path = `${directory}/${entry.name}`
    if (entry.kind === 'directory') for (const file of await readFiles(disk, path)) files.set(...file)
    else {
      const [file, bytes] = [disk.openBlocking(path, 'read'), Buffer.alloc(entry.size)]
      file.readBlocking(0, bytes)
      file.close(() => undefined)
      files.set(path, bytes)
    }
  }
  return files
}

/** Returns the files of some nodes that have the text, each as `node:path`. */
export async function searchNodes(
  cluster: TestCluster,
  nodes: readonly number[],
  { text = ERASED, directory = '/data' } = {},
): Promise<string[]> {
  const found: string[] = []
  for (const node of nodes) {
    const read = (): Promise<Map<string, Buffer>> =>
      readFiles(cluster.disk(node), directory).catch((error: NodeJS.ErrnoException) =>
        // A file has gone since the listing.
        error.code === 'ENOENT' && !error.message.endsWith(directory) ? read() : Promise.reject(error),
      )
    for (const [path, bytes] of await read()) if (contains(path, bytes, text)) found.push(`${node}:${path}`)
  }
  return found
}

export function searchDirectory(directory: string, text = ERASED): string[] {
  const read = (path: string): Buffer => {
    try {
      return readFileSync(path)
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return Buffer.alloc(0)
      throw error
    }
  }
  return readdirSync(directory, { recursive: true, withFileTypes: true })
    .flatMap((entry) => (entry.isFile() ? join(entry.parentPath, entry.name) : []))
    .filter((path) => contains(path, read(path), text))
}
