import { spawnSync } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'

/** A library whose speed is measured. */
export interface System {
  readonly name: 'Millrace' | 'Millrace undeclared' | 'Baseline' | 'Kafka Streams'
  /** The command that starts the query process, without its arguments. */
  readonly command: readonly [string, ...string[]]
}

const PROGRAM = join(import.meta.dirname, 'worker-program.ts')

export const DECLARED: System = { name: 'Millrace', command: [process.execPath, PROGRAM, '--declared'] }
export const UNDECLARED: System = { name: 'Millrace undeclared', command: [process.execPath, PROGRAM] }

/** The library of another checkout of the repository, whose dependencies are installed. */
export function baseline(checkout: string): System {
  return {
    name: 'Baseline',
    command: [process.execPath, join(checkout, 'test-e2e/src/bench/nexmark/worker-program.ts')],
  }
}

/** Compiles `Nexmark.java` into `directory`. `libs` is a directory with Kafka's jars. */
export function kafkaStreams(libs: string, directory: string): System {
  const source = join(import.meta.dirname, 'Nexmark.java')
  const compiled = spawnSync('javac', ['-nowarn', '-d', directory, '-cp', `${libs}/*`, source])
  if (compiled.status !== 0) throw new Error(`cannot compile ${source}: ${compiled.stderr.toString()}`)
  // Keep the JIT compiler threads alive, because a thread's CPU time can be read only while it exists.
  const options = ['-Xmx1g', '-XX:-UseDynamicNumberOfCompilerThreads', '-cp', `${directory}:${libs}/*`]
  return { name: 'Kafka Streams', command: ['java', ...options, 'Nexmark'] }
}

/** Returns a name such as "Kafka Streams 4.3.1". */
export function kafkaStreamsVersion(libs: string): string {
  const [version] = readdirSync(libs).flatMap((name) => /^kafka-streams-(\d.*)\.jar$/.exec(name)?.[1] ?? [])
  if (version === undefined) throw new Error(`KAFKA_LIBS (${libs}) has no kafka-streams jar`)
  return `Kafka Streams ${version}`
}
