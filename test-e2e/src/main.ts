// `npm run e2e` lists the programs of this folder, with the comment at the top of each `main.ts`. scripts/run.mjs runs the one that is named.
import { globSync, readFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'

const [unknown] = process.argv.slice(2)
const lines = globSync('*/*/main.ts', { cwd: import.meta.dirname })
  .toSorted()
  .map((file) => {
    const [head = ''] = /^(\/\/ .*\n)+/.exec(readFileSync(join(import.meta.dirname, file), 'utf8')) ?? []
    const [shows, needs] = head.replaceAll(/\n?\/\/ /g, ' ').split(' Takes ')
    return `  ${basename(dirname(file)).padEnd(20)}${shows?.trim()}\n${' '.repeat(22)}Takes ${needs?.trim()}\n`
  })
process.stdout.write(`npm run e2e -- NAME [options]     NAME --help tells the options

${lines.join('')}
Suites of tests: processes [FILE], connectors [FILE], containers

npm run setup     installs what they need: kcat, Apache Kafka, databases, a Docker engine
KAFKA_LIBS        another folder with the jars of Apache Kafka
TEST_SERVERS      another folder with a program for each server, see packages/verify/test-servers
`)
if (unknown !== undefined && !unknown.startsWith('-')) {
  process.stderr.write(`\nThere is no program "${unknown}".\n`)
  process.exitCode = 2
}
