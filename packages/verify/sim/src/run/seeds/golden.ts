import { readFileSync, writeFileSync } from 'node:fs'
import { runSeed } from '../run.ts'

interface GoldenDigests {
  /** The exact Node version that produced the digests. Other versions may schedule promises or sort differently. */
  readonly node: string
  readonly digests: Readonly<Record<string, string>>
}

const FILE = new URL('../../../golden.json', import.meta.url)
const SEEDS: readonly number[] = [1, 2, 3, 4]

export const HOW_TO_UPDATE =
  'If nodes behave differently on purpose, write the new digests with: npm run sim -- --golden --write'

/** The digests in golden.json, by seed. Empty if this is another version of Node. */
export function readGoldenDigests(): ReadonlyMap<number, string> {
  const { node, digests } = JSON.parse(readFileSync(FILE, 'utf8')) as GoldenDigests
  if (node === process.version) return new Map(Object.entries(digests).map(([seed, digest]) => [Number(seed), digest]))
  process.stdout.write(
    `golden.json was written with Node ${node}; this is ${process.version}. Its digests are not compared.\n`,
  )
  return new Map()
}

/** Runs the seeds in golden.json and compares their digests. */
export async function checkGolden(): Promise<boolean> {
  let good = true
  for (const [seed, expected] of readGoldenDigests()) {
    const { digest } = await runSeed(seed)
    const equal = digest === expected
    good = equal && good
    process.stdout.write(`seed ${seed}: digest ${digest}${equal ? '' : `, but golden.json has ${expected}`}\n`)
  }
  if (!good) process.stdout.write(`${HOW_TO_UPDATE}\n`)
  return good
}

/** Regenerates the digests in golden.json. */
export async function writeGolden(): Promise<boolean> {
  const digests: Record<string, string> = {}
  for (const seed of SEEDS) digests[seed] = (await runSeed(seed)).digest
  writeFileSync(FILE, `${JSON.stringify({ node: process.version, digests }, null, 2)}\n`)
  process.stdout.write(`wrote ${SEEDS.length} digests to packages/verify/sim/golden.json\n`)
  return true
}
