// `npm run e2e` lists the programs of this directory, with the comment at the top of each `main.ts`. scripts/run.mjs runs the one that is named.
import { globSync, readFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'

/** The subdirectories with programs. `harness` has only the code that they share. */
const GROUPS = {
  faults: 'correctness while processes, disks and networks fail',
  compat: 'compatibility with Apache Kafka, its ecosystem and other platforms',
  bench: 'throughput, latency and resource use',
  features: 'complete features on real clusters',
}

function describe(file: string): string {
  const [head = ''] = /^(\/\/ .*\n)+/.exec(readFileSync(join(import.meta.dirname, file), 'utf8')) ?? []
  const [shows, needs] = head.replaceAll(/\n?\/\/ /g, ' ').split(' Takes ')
  const cost = needs === undefined ? '' : `${' '.repeat(22)}Takes ${needs.trim()}\n`
  return `  ${basename(dirname(file)).padEnd(20)}${shows?.trim()}\n${cost}`
}

const [unknown] = process.argv.slice(2)
const sections = Object.entries(GROUPS).map(([group, title]) => {
  const files = globSync(`${group}/*/main.ts`, { cwd: import.meta.dirname }).toSorted()
  return `${group}: ${title}\n${files.map(describe).join('')}\n`
})
process.stdout.write(`npm run e2e -- NAME [options]     NAME --help prints the options

${sections.join('')}harness: the clusters, clients and databases that these programs share; it has no programs

Test suites: processes [FILE], connectors [FILE], containers

npm run setup     installs what they need: kcat, Apache Kafka, databases, a Docker engine
KAFKA_LIBS        another directory with the jars of Apache Kafka
TEST_SERVERS      another directory with a program for each server, see packages/verify/test-servers
`)
if (unknown !== undefined && !unknown.startsWith('-')) {
  process.stderr.write(`\nThere is no program "${unknown}".\n`)
  process.exitCode = 2
}
