// Reads files as the source does, with the default limits. Prints each file's record count and error.
import { createReadStream, existsSync, openAsBlob, readFileSync, statSync } from 'node:fs'
import { chooseReader } from '../../src/source/source-config.ts'
import { LIMIT_KEYS, type Limits } from '../../src/source/limits.ts'
import type { ObjectFile } from '../../src/source/reader.ts'

const limits = Object.fromEntries(Object.entries(LIMIT_KEYS).map(([name, key]) => [name, key.default])) as Limits

async function fileAt(path: string): Promise<ObjectFile> {
  const blob = await openAsBlob(path)
  return {
    key: path,
    size: statSync(path).size,
    isOfSink: false,
    settings: { encoding: null, separator: null },
    limits,
    stream: () => Promise.resolve(createReadStream(path)),
    slice: async (start, end) => new Uint8Array(await blob.slice(start, end).arrayBuffer()),
    reportOffsets: () => undefined,
    warn: () => undefined,
  }
}

const STATUS = '/proc/self/status'

/** Returns the peak memory of this process. On Linux it avoids `maxRSS`, which includes the parent process's peak. */
function maxKilobytes(): number {
  if (!existsSync(STATUS)) return process.resourceUsage().maxRSS
  return Number(/^VmHWM:\s*(\d+)/m.exec(readFileSync(STATUS, 'utf8'))?.[1])
}

for (const path of process.argv.slice(2)) {
  let records = 0
  let error: string | null = null
  try {
    for await (const read of chooseReader(null, path)(await fileAt(path))) {
      read()
      records++
    }
  } catch (caught) {
    error = (caught as Error).message
  }
  const megabytes = Math.round(maxKilobytes() / 1024)
  process.stdout.write(`${JSON.stringify({ records, error, megabytes })}\n`)
}
