import { Readable } from 'node:stream'
import { createZstdDecompress, inflateRawSync, inflateSync } from 'node:zlib'
import { ByteReader } from './byte-reader.ts'

/**
 * Decompresses a MariaDB event body (`log_bin_compress`). The first byte gives the size of a length field. That field
 * comes next, followed by the zlib data.
 */
export function inflate(reader: ByteReader): Buffer {
  reader.skip(reader.u8() & 7)
  return inflateSync(reader.slice(reader.remaining))
}

const PAYLOAD_END = 0
const COMPRESSION_TYPE = 2
const ZSTD = 0
const HEADER_BYTES = 19
const SIZE_AT = 9

/**
 * The events of a compressed MySQL transaction (`binlog_transaction_compression`). They are decompressed as a stream,
 * to bound memory.
 */
export async function* payloadEvents(payload: Buffer): AsyncGenerator<Buffer, void, void> {
  const from = new ByteReader(payload)
  let type = ZSTD
  for (let field = from.lengthEncoded(); field !== PAYLOAD_END; field = from.lengthEncoded()) {
    const value = new ByteReader(from.slice(from.lengthEncoded()))
    if (field === COMPRESSION_TYPE) type = value.lengthEncoded()
  }
  const data = from.slice(from.remaining)
  const chunks = type === ZSTD ? Readable.from([data]).pipe(createZstdDecompress()) : [data]
  let rest: Buffer[] = []
  let bytes = 0
  let needed = HEADER_BYTES
  for await (const chunk of chunks) {
    rest.push(chunk as Buffer)
    bytes += (chunk as Buffer).length
    if (bytes < needed) continue
    const all = Buffer.concat(rest, bytes)
    let at = 0
    for (;;) {
      needed = all.length - at < HEADER_BYTES ? HEADER_BYTES : all.readUInt32LE(at + SIZE_AT)
      if (all.length - at < needed) break
      yield all.subarray(at, at + needed)
      at += needed
    }
    rest = [all.subarray(at)]
    bytes = all.length - at
  }
  if (bytes > 0) throw new Error('A compressed transaction of the binlog ends in the middle of an event.')
}

const ZLIB = 8

/**
 * Decompresses a value of a MariaDB compressed column. In the first byte, bits 4 to 7 are the compression method (0 for
 * none). Bit 3 is set if the zlib header is omitted. Bits 0 to 2 are the size of the length field that follows.
 */
export function decompressColumn(value: Buffer): Buffer {
  const [head] = value
  if (head === undefined || head === 0) return value.subarray(1)
  if (head >> 4 !== ZLIB) throw new Error(`A column uses an unknown compression method (${head >> 4}).`)
  const stream = value.subarray(1 + (head & 7))
  return (head & 8) === 0 ? inflateSync(stream) : inflateRawSync(stream)
}
