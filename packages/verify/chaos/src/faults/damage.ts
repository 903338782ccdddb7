import { closeSync, openSync, readdirSync, readFileSync, readSync, statSync, writeFileSync, writeSync } from 'node:fs'
import { join, relative } from 'node:path'

interface Random {
  below(limit: number): number
}

const CHUNK = 4_096
/** Bit rot hits only the start of a segment. */
const ROT_BYTES = 1 << 20
/** A batch begins with its base offset and its remaining length. */
const FRAME_BYTES = 12

/**
 * The kinds of files that may be corrupted. A kind is picked first and then a file, because picking among all files
 * would mostly hit segments.
 */
const KINDS: readonly RegExp[] = [
  /^(?!__cluster_metadata).*\.log$/,
  /\.(?:index|timeindex|txnindex)$/,
  /checkpoint$/,
  /^__cluster_metadata\//,
]

/** Corrupts one or two files: flips two bits, or overwrites a 4 KiB chunk. Returns their names and what was done. */
export function damageFiles(data: string, random: Random): readonly string[] {
  const files = readdirSync(data, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => relative(data, join(entry.parentPath, entry.name)))
    .filter((name) => statSync(join(data, name)).size > 0)
    .toSorted()
  const kinds = KINDS.map((kind) => files.filter((name) => kind.test(name))).filter((names) => names.length > 0)
  const damaged: string[] = []
  for (let left = 1 + random.below(2); left > 0 && kinds.length > 0; left--) {
    const names = kinds.splice(random.below(kinds.length), 1)[0] as string[]
    const name = names[random.below(names.length)] as string
    damaged.push(`${name} (${damageFile(join(data, name), random)})`)
  }
  return damaged
}

function damageFile(path: string, random: Random): string {
  const bytes = readFileSync(path)
  const replace = bytes.length >= CHUNK && random.below(2) === 0
  if (replace) {
    const from = random.below(Math.floor(bytes.length / CHUNK)) * CHUNK
    for (let at = from; at < from + CHUNK; at++) bytes[at] = random.below(256)
  } else for (let flips = 0; flips < 2; flips++) flipBit(bytes, random)
  writeFileSync(path, bytes)
  return replace ? 'a chunk replaced' : 'two bits flipped'
}

function flipBit(bytes: Buffer, random: Random): void {
  const at = random.below(bytes.length)
  bytes[at] = (bytes[at] as number) ^ (1 << random.below(8))
}

/** Flips a bit in the oldest segment of each partition of the clients' topics. Returns how many it has damaged. */
export function rotSegments(data: string, random: Random, mayRot: (offset: number) => boolean): number {
  const partitions = readdirSync(data, { withFileTypes: true }).filter(
    (entry) => entry.isDirectory() && /^(?!__).*-\d+$/.test(entry.name),
  )
  return partitions.filter(({ name }) => {
    try {
      const [oldest] = readdirSync(join(data, name))
        .filter((file) => file.endsWith('.log'))
        .toSorted()
      return oldest !== undefined && rotSegment(join(data, name, oldest), random, mayRot)
    } catch (error) {
      // The node is running, and may have deleted the file.
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return false
      throw error
    }
  }).length
}

function rotSegment(path: string, random: Random, mayRot: (offset: number) => boolean): boolean {
  const fd = openSync(path, 'r+')
  try {
    const bytes = Buffer.alloc(ROT_BYTES)
    const size = readSync(fd, bytes, 0, bytes.length, 0)
    const positions: number[] = []
    // The newer half is spared, because its batches may not be replicated yet.
    for (let at = 0; at + FRAME_BYTES < size / 2;) {
      const length = FRAME_BYTES + bytes.readUInt32BE(at + 8)
      if (mayRot(Number(bytes.readBigInt64BE(at)))) positions.push(at + random.below(Math.min(length, size - at)))
      at += length
    }
    if (positions.length === 0) return false
    const position = positions[random.below(positions.length)] as number
    const byte = bytes.subarray(position, position + 1)
    flipBit(byte, random)
    return writeSync(fd, byte, 0, 1, position) === 1
  } finally {
    closeSync(fd)
  }
}
