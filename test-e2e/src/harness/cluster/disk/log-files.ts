// Helpers that read a partition directly from a node's files, or damage those files.
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { baseOffset, lastOffset, splitBatches } from '@millrace/records'

/** Returns a partition's files with this extension, ordered by base offset. */
export function segmentFiles(data: string, topic: string, partition: number, ending: string): string[] {
  const directory = join(data, `${topic}-${partition}`)
  if (!existsSync(directory)) return []
  return readdirSync(directory)
    .filter((name) => name.endsWith(ending))
    .sort()
    .map((name) => join(directory, name))
}

/**
 * Returns every batch that has an offset in [from, to). Each batch is formatted as its base offset followed by its
 * bytes in hex.
 */
export function batchesOnDisk(
  data: string,
  topic: string,
  range: { from: number; to: number; partition?: number },
): string[] {
  const found: string[] = []
  for (const file of segmentFiles(data, topic, range.partition ?? 0, '.log'))
    for (const batch of splitBatches(readFileSync(file)))
      if (lastOffset(batch, 0) >= range.from && baseOffset(batch, 0) < range.to)
        found.push(`${baseOffset(batch, 0)} ${Buffer.from(batch).toString('hex')}`)
  return found
}

/** Inverts all bits of a byte. A negative position counts from the end of the file. */
export function flip(path: string, at: number): void {
  const bytes = readFileSync(path)
  const position = at < 0 ? bytes.length + at : at
  bytes[position] = (bytes[position] as number) ^ 0xff
  writeFileSync(path, bytes)
}
