import { promisify } from 'node:util'
import { brotliCompress, constants, gzip } from 'node:zlib'
import type { FastifyInstance } from 'fastify'

const MIN_BYTES = 1_000
/** Takes about as long as gzip, and saves more. */
const BROTLI_QUALITY = 5

const ways: Readonly<Record<string, (text: string) => Promise<Buffer>>> = {
  br: (text) => brotli(text, { params: { [constants.BROTLI_PARAM_QUALITY]: BROTLI_QUALITY } }),
  gzip: (text) => promisify(gzip)(text),
}
const brotli = promisify(brotliCompress)

/** Compresses texts for browsers that can read that. Pages are tables, of which little is left. */
export function compressAnswers(server: FastifyInstance): void {
  server.addHook('onSend', async ({ headers }, reply, payload) => {
    if (typeof payload !== 'string' || payload.length < MIN_BYTES) return payload
    reply.header('vary', 'accept-encoding')
    const accepted = (headers['accept-encoding'] ?? '')
      .split(',')
      .filter((one) => !/;\s*q=0(?:\.0*)?\s*$/.test(one))
      .map((one) => one.split(';', 1)[0]?.trim())
    const way = Object.keys(ways).find((name) => accepted.includes(name))
    if (way === undefined) return payload
    reply.header('content-encoding', way).removeHeader('content-length')
    return ways[way]?.(payload)
  })
}
