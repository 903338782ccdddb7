import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import loadWabt from 'wabt'
import { ROOT } from '../workspace.ts'

const MODULE = 'packages/core/records/src/compression/block-decoders'

/**
 * Assembles the LZ4 and snappy decoders, and returns the path and text of the TypeScript file that embeds them. A
 * separate .wasm file would get lost when an application is bundled.
 */
export async function blockDecodersFile(): Promise<readonly [string, string]> {
  const source = `${MODULE}.wat`
  const module = (await loadWabt()).parseWat(source, readFileSync(join(ROOT, source), 'utf8'))
  module.validate()
  const base64 = Buffer.from(module.toBinary({}).buffer).toString('base64')
  const header = '// `node scripts/docs.ts --write` generates this file from block-decoders.wat.'
  return [`${MODULE}.ts`, `${header}\nexport const BLOCK_DECODERS = \`\n${base64.replace(/.{1,120}/g, '$&\n')}\`\n`]
}
