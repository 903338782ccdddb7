import { promisify } from 'node:util'
import { gzip } from 'node:zlib'
import { assert } from '@millrace/base'

const BLOCK_BYTES = 512
const MAX_PATH_BYTES = 100

/** Builds a gzipped tar archive from a map of paths to file contents, all under one directory. */
export function createArchive(directory: string, files: ReadonlyMap<string, string>): Promise<Buffer> {
  const parts = [...files].flatMap(([path, text]) => {
    const content = Buffer.from(text)
    const padding = (BLOCK_BYTES - (content.length % BLOCK_BYTES)) % BLOCK_BYTES
    return [createHeader(`${directory}/${path}`, content.length), content, Buffer.alloc(padding)]
  })
  return promisify(gzip)(Buffer.concat([...parts, Buffer.alloc(2 * BLOCK_BYTES)]))
}

/** Returns the header of a regular file in the POSIX ustar format. */
function createHeader(path: string, size: number): Buffer {
  assert(Buffer.byteLength(path) <= MAX_PATH_BYTES, 'a path is too long for a tar header')
  const octal = (value: number, width: number): string => `${value.toString(8).padStart(width - 1, '0')}\0`
  const [mode, owner, modified] = [octal(0o600, 8), octal(0, 8), octal(Math.floor(Date.now() / 1000), 12)]
  const header = Buffer.alloc(BLOCK_BYTES)
  header.write(path)
  // Fill the checksum field with spaces for now, as tar requires while the checksum is computed. The final `0` is the
  // type flag.
  header.write(`${mode}${owner}${owner}${octal(size, 12)}${modified}${' '.repeat(8)}0`, MAX_PATH_BYTES)
  header.write('ustar\u000000', 257)
  const checksum = header.reduce((sum, byte) => sum + byte, 0)
  header.write(octal(checksum, 7), 148)
  return header
}
