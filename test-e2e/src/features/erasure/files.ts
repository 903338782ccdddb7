import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { codec, crcMatches, inflate, MAX_INFLATED_BYTES, recordsSection, wholeBatchBytes } from '@millrace/records'
import protobufjs, { type Reader } from 'protobufjs'

const MAGIC_AT = 16
const TABLE_MAGIC = Buffer.from('57fb808b247547db', 'hex')
const TABLE_FOOTER_BYTES = 48

/** Returns the files below the directories that have the text, either as it is or in a compressed batch or block. */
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
  if (bytes.includes(text) || tableBlocks(bytes).some((block) => block.includes(text))) return true
  for (let magic = bytes.indexOf(2, MAGIC_AT); magic >= 0; magic = bytes.indexOf(2, magic + 1)) {
    const at = magic - MAGIC_AT
    if (wholeBatchBytes(bytes, at) <= 0 || !crcMatches(bytes, at)) continue
    const records = inflate(codec(bytes, at) ?? 'none', recordsSection(bytes, at), MAX_INFLATED_BYTES)
    if (Buffer.from(records).includes(text)) return true
  }
  return false
}

/** Returns the decompressed blocks of a LevelDB table, or none for another file. */
function tableBlocks(file: Buffer): Buffer[] {
  if (!file.subarray(-TABLE_MAGIC.length).equals(TABLE_MAGIC)) return []
  const readBlock = (handle: Reader): Buffer => {
    const [start, length] = [handle.uint32(), handle.uint32()]
    const stored = file.subarray(start, start + length)
    return file[start + length] === 0 ? stored : Buffer.from(inflate('snappy', stored, MAX_INFLATED_BYTES))
  }
  const footer = protobufjs.Reader.create(file.subarray(-TABLE_FOOTER_BYTES))
  const [metadata, index] = [readBlock(footer), readBlock(footer)]
  // The entries of the index are followed by its restart points and their number.
  const entries = protobufjs.Reader.create(index.subarray(0, -4 * (index.readUInt32LE(index.length - 4) + 1)))
  const blocks = [metadata, index]
  while (entries.pos < entries.len) {
    const [, keyBytes] = [entries.uint32(), entries.uint32(), entries.uint32()]
    blocks.push(readBlock(entries.skip(keyBytes)))
  }
  return blocks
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
