// The program that a node runs: Millrace, or Apache Kafka for comparison.
import { spawnSync } from 'node:child_process'
import { chmodSync, writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import type { NodeProgram } from '@millrace/chaos'
import { bundledMain } from '../../../../packages/cli/test/bundle.ts'

const root = join(import.meta.dirname, '../../../..')
/**
 * Whether this process runs under Vitest. Shortcuts that save CPU are enabled only then, because they would distort the
 * measurements of `npm run e2e`.
 */
const isTest = process.env['VITEST'] !== undefined
/**
 * The CLI's unbundled entry file, for two cases in which a bundle does not work: tests that inject bugs by patching
 * source files, and Connect workers, which must share classes with their connectors.
 */
export const MAIN = join(root, 'packages/cli/src/main.js')
/** The CLI's entry file. Tests use a bundle, which starts faster. */
export const CLI = isTest ? await bundledMain(root) : MAIN
/** A module for `node --import` that makes a child exit when this process does. */
export const END_WITH_PARENT = join(import.meta.dirname, 'end-with-parent.ts')

/** Writes a `millrace` wrapper script into a directory, and returns a PATH value that includes the directory. */
export function pathWithMillrace(directory: string): string {
  const program = join(directory, 'millrace')
  writeFileSync(program, `#!/bin/sh\nexec "${process.execPath}" "${CLI}" "$@"\n`)
  chmodSync(program, 0o755)
  return `${directory}${delimiter}${process.env['PATH']}`
}

/** Returns the program that runs nodes from this entry file of a CLI, with these options of Node.js. */
export function millraceFrom(main: string, ...nodeOptions: readonly string[]): NodeProgram {
  return {
    lines: ({ host, httpPort }) => [`http.listener=${host}:${httpPort}`],
    command: (configFile) => [process.execPath, ...nodeOptions, main, 'server', '--config', configFile],
  }
}

export const MILLRACE: NodeProgram = millraceFrom(CLI)

/** Options for a short-lived JVM, for which the optimizing compiler would not pay off. */
export const SHORT_JVM = ['-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1'] as const

const CLUSTER_ID = 'MkU3OEVBNTcwNTJENDM2Qk'
const LOG4J = `Configuration:
  Appenders:
    Console: {name: STDOUT, PatternLayout: {pattern: "%d %p %m (%c)%n"}}
  Loggers:
    Root: {level: WARN, AppenderRef: [{ref: STDOUT}]}
`

/**
 * Returns the program that runs Apache Kafka from the jars in `libs`. Throws if `libs` is empty. `isShort` tunes the
 * JVM for fast startup, which suits runs that measure nothing.
 */
export function apacheKafka({ isShort = isTest, libs = process.env['KAFKA_LIBS'] ?? '' } = {}): NodeProgram {
  if (libs === '') throw new Error('the jars of Apache Kafka are missing: run `npm run setup -- kafka`')
  const classes = ['-cp', `${libs}/*`]
  return {
    // Java starts slowly on a busy machine.
    startTimeoutMs: 300_000,
    lines: () => ['inter.broker.listener.name=PLAINTEXT'],
    prepare: (configFile) => {
      writeFileSync(`${configFile}.log4j2.yaml`, LOG4J)
      const tool = ['kafka.tools.StorageTool', 'format', '-t', CLUSTER_ID, '-c', configFile]
      const { status, stderr } = spawnSync('java', [...SHORT_JVM, ...classes, ...tool], { encoding: 'utf8' })
      if (status !== 0) throw new Error(`cannot format the log directory of Kafka: ${stderr}`)
    },
    command: (configFile) => {
      const options = ['-Xms512m', '-Xmx512m', `-Dlog4j2.configurationFile=${configFile}.log4j2.yaml`]
      return ['java', ...(isShort ? SHORT_JVM : ['-XX:+UseG1GC']), ...options, ...classes, 'kafka.Kafka', configFile]
    },
  }
}
