import assert from 'node:assert/strict'
import { gzipSync, zstdCompressSync } from 'node:zlib'
import { compress } from '@millrace/records'
import type { Codec, Compute } from '@millrace/base'
import { awaitCall, contractCases, withCode } from './contract-case.ts'
import type { ContractCase, ContractEnv } from './contract-case.ts'

export interface ComputeEnv extends ContractEnv {
  readonly compute: Compute
}

const CODECS: readonly Codec[] = ['none', 'gzip', 'snappy', 'lz4', 'zstd']
const COMPRESSED = CODECS.slice(1)

/** The tests that every implementation of {@link Compute} must pass. */
export function computeContract(make: () => Promise<ComputeEnv>): ContractCase[] {
  return contractCases(make, CASES)
}

const CASES: Readonly<Record<string, (env: ComputeEnv) => Promise<void>>> = {
  'decompression returns the original bytes for every codec': async (env) => {
    const content = sample(100_000)
    for (const codec of CODECS) {
      const inflated = await inflate(env, codec, compress(codec, content), 200_000)
      assert.deepEqual(Buffer.from(inflated), Buffer.from(content), codec)
    }
  },
  'compression gives what the codec decompresses': async (env) => {
    const content = sample(100_000)
    for (const codec of CODECS) {
      const packed = await awaitCall<Uint8Array>(env, (done) => env.compute.compress(codec, content, done))
      assert.deepEqual(Buffer.from(await inflate(env, codec, packed, 100_000)), Buffer.from(content), codec)
    }
  },
  'the output may have `limit` bytes, but not one more': async (env) => {
    const content = sample(50_000)
    for (const codec of CODECS) {
      const bytes = compress(codec, content)
      assert.equal((await inflate(env, codec, bytes, 50_000)).length, 50_000, codec)
      await assert.rejects(() => inflate(env, codec, bytes, 49_999), withCode('EIO'), codec)
    }
  },
  'bytes of another format are an error': async (env) => {
    for (const codec of COMPRESSED) {
      for (const bytes of [new Uint8Array(0), new Uint8Array(40).fill(0xff), sample(500)]) {
        await assert.rejects(() => inflate(env, codec, bytes, 1 << 20), withCode('EIO'), codec)
      }
    }
  },
  'truncated input is an error': async (env) => {
    for (const codec of COMPRESSED) {
      const bytes = compress(codec, sample(10_000))
      const cut = bytes.subarray(0, bytes.length >> 1)
      await assert.rejects(() => inflate(env, codec, cut, 1 << 20), withCode('EIO'), codec)
    }
  },
  'input that would expand far beyond the limit is an error': async (env) => {
    const content = new Uint8Array(64 * 1024 * 1024)
    for (const [codec, bomb] of [
      ['gzip', gzipSync(content, { level: 9 })],
      ['zstd', zstdCompressSync(content)],
    ] as const) {
      await assert.rejects(() => inflate(env, codec, bomb, 1 << 20), withCode('EIO'), codec)
    }
  },
}

function inflate(env: ComputeEnv, codec: Codec, bytes: Uint8Array, limit: number): Promise<Uint8Array> {
  return awaitCall(env, (done) => env.compute.inflate(codec, bytes, limit, done))
}

/** Returns moderately compressible data. */
function sample(size: number): Uint8Array {
  return new Uint8Array(size).map((_, at) => ((at * at) >> 7) & 0x3f)
}
