// `npm run e2e -- NAME` runs the program in the directory NAME, or the test suite NAME, and `npm run bench -- NAME` a
// benchmark. Without a name, each lists its programs, with the comment at the top of each file as the description.
import { globSync, readFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'

/** The subdirectories that contain programs. `harness` is not listed, because it holds only shared code. */
const GROUPS = {
  faults: 'correctness while processes, disks and networks fail',
  compat: 'compatibility with Apache Kafka, its ecosystem and other platforms',
  features: 'complete features on real clusters',
}
const SUITES = ['processes', 'connectors', 'containers']
const VITEST = '../../node_modules/vitest/vitest.mjs'
/** The last two benchmarks are in their packages, because they need modules that are not exported. */
const BENCHMARKS = ['bench/**/main.ts', '../../packages/*/*/bench/{large-log,constraints}.ts']

function find(patterns: readonly string[]): string[] {
  return globSync(patterns, { cwd: import.meta.dirname }).toSorted((a, b) => nameOf(a).localeCompare(nameOf(b)))
}

function nameOf(file: string): string {
  return basename(file) === 'main.ts' ? basename(dirname(file)) : basename(file, '.ts')
}

function describe(file: string): string {
  const [head = ''] = /^(\/\/ .*\n)+/.exec(readFileSync(join(import.meta.dirname, file), 'utf8')) ?? []
  const [shows, needs] = head.replaceAll(/\n?\/\/ /g, ' ').split(' Takes ')
  const cost = needs === undefined ? '' : `${' '.repeat(22)}Takes ${needs.trim()}\n`
  return `  ${nameOf(file).padEnd(20)}${shows?.trim()}\n${cost}`
}

function printUsage(): void {
  const sections = Object.entries(GROUPS).map(([group, title]) => {
    const files = find([`${group}/*/main.ts`])
    return `${group}: ${title}\n${files.map(describe).join('')}\n`
  })
  process.stdout.write(`npm run e2e -- NAME [options]     NAME --help prints the options

${sections.join('')}harness: the clusters, clients and databases that these programs share; it has no programs

Test suites: processes [FILE], connectors [FILE], containers

npm run bench     lists the benchmarks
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

const isBench = process.argv[2] === 'bench'
const [name = '--help', ...options] = process.argv.slice(isBench ? 3 : 2)
const programs = find(isBench ? BENCHMARKS : ['*/*/main.ts'])
const program = programs.find((file) => nameOf(file) === name)
if (SUITES.includes(name)) await run(VITEST, ['run', '--project', name, ...options])
else if (program !== undefined) await run(program, options)
else {
  const usage = 'npm run bench -- NAME [--json] [--publish] [options]     NAME --help prints the options'
  if (isBench) process.stdout.write(`${usage}\n\n${programs.map(describe).join('')}`)
  else printUsage()
  if (!name.startsWith('-')) {
    process.stderr.write(`\nThere is no program "${name}".\n`)
    process.exitCode = 2
  }
}
