// `npm run e2e -- NAME` runs the program in the directory NAME, or the test suite NAME. Without a name, the command
// lists the programs, using the comment at the top of each `main.ts` as the description.
import { globSync, readFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'

/** The subdirectories that contain programs. `harness` is not listed, because it holds only shared code. */
const GROUPS = {
  faults: 'correctness while processes, disks and networks fail',
  compat: 'compatibility with Apache Kafka, its ecosystem and other platforms',
  bench: 'throughput, latency and resource use',
  features: 'complete features on real clusters',
}
const SUITES = ['processes', 'connectors', 'containers']
const VITEST = '../../node_modules/vitest/vitest.mjs'

function describe(file: string): string {
  const [head = ''] = /^(\/\/ .*\n)+/.exec(readFileSync(join(import.meta.dirname, file), 'utf8')) ?? []
  const [shows, needs] = head.replaceAll(/\n?\/\/ /g, ' ').split(' Takes ')
  const cost = needs === undefined ? '' : `${' '.repeat(22)}Takes ${needs.trim()}\n`
  return `  ${basename(dirname(file)).padEnd(20)}${shows?.trim()}\n${cost}`
}

function printUsage(): void {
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
}

/** Runs a program in this process, with the arguments that it would have if Node had started it. */
async function run(file: string, args: readonly string[]): Promise<void> {
  const path = join(import.meta.dirname, file)
  process.argv.splice(1, Infinity, path, ...args)
  await import(pathToFileURL(path).href)
}

const [name = '--help', ...options] = process.argv.slice(2)
const program = globSync('*/*/main.ts', { cwd: import.meta.dirname }).find((file) => basename(dirname(file)) === name)
if (SUITES.includes(name)) await run(VITEST, ['run', '--project', name, ...options])
else if (program !== undefined) await run(program, options)
else {
  printUsage()
  if (!name.startsWith('-')) {
    process.stderr.write(`\nThere is no program "${name}".\n`)
    process.exitCode = 2
  }
}
