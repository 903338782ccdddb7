import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { codec, crcMatches, inflate, MAX_INFLATED_BYTES, recordsSection, wholeBatchBytes } from '@millrace/records'

const MAGIC_AT = 16

/** Returns the files below the directories that have the text, either as it is or in a compressed batch. */
export function filesWith(text: string, directories: readonly string[]): string[] {
  return directories.flatMap(listFiles).filter((path) => contains(read(path), text))
}

function listFiles(directory: string): string[] {
  try {
    const entries = readdirSync(directory, { recursive: true, withFileTypes: true })
    return entries.flatMap((entry) => (entry.isFile() ? join(entry.parentPath, entry.name) : []))
  } catch (error) {
    // The node has removed a subdirectory meanwhile.
    if (isMissing(error) && (error as NodeJS.ErrnoException).path !== directory) return listFiles(directory)
    throw error
  }
}

/** Tries every position, so that it finds the batches in journals and cached chunks too. */
function contains(bytes: Buffer, text: string): boolean {
  if (bytes.includes(text)) return true
  for (let magic = bytes.indexOf(2, MAGIC_AT); magic >= 0; magic = bytes.indexOf(2, magic + 1)) {
    const at = magic - MAGIC_AT
    if (wholeBatchBytes(bytes, at) <= 0 || !crcMatches(bytes, at)) continue
    const records = inflate(codec(bytes, at) ?? 'none', recordsSection(bytes, at), MAX_INFLATED_BYTES)
    if (Buffer.from(records).includes(text)) return true
  }
  return false
}

function read(path: string): Buffer {
  try {
    return readFileSync(path)
  } catch (error) {
    if (isMissing(error)) return Buffer.alloc(0)
    throw error
  }
}

function isMissing(error: unknown): boolean {
  return (error as NodeJS.ErrnoException).code === 'ENOENT'
}
