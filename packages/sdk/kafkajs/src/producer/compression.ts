import { promisify } from 'node:util'
import { gunzip, gzip } from 'node:zlib'
import { CompressionTypes } from '../constants.ts'
import { KafkaJSNotImplemented } from '../errors.ts'
import type { Untyped } from '../types.ts'

function builtIn(name: string): () => never {
  return () => {
    throw new KafkaJSNotImplemented(`${name} compression is built in, and cannot be called through CompressionCodecs`)
  }
}

/**
 * The codec registry for packages such as kafkajs-snappy. Registering has no effect, because all four codecs are built
 * in.
 */
export const CompressionCodecs: Record<1 | 2 | 3 | 4, () => Untyped> = {
  [CompressionTypes.GZIP]: () => ({
    compress: ({ buffer }: { buffer: Buffer }) => promisify(gzip)(buffer),
    decompress: (buffer: Buffer) => promisify(gunzip)(buffer),
  }),
  [CompressionTypes.Snappy]: builtIn('Snappy'),
  [CompressionTypes.LZ4]: builtIn('LZ4'),
  [CompressionTypes.ZSTD]: builtIn('ZSTD'),
}
