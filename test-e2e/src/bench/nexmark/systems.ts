import { spawnSync } from 'node:child_process'
import { join } from 'node:path'

/** A library whose speed is measured. */
export interface System {
  readonly name: 'Millrace' | 'Kafka Streams'
  /** Starts a query. It prints a line when it runs. */
  command(run: {
    readonly application: string
    readonly query: string
    readonly state: string
    readonly bootstrap: string
  }): readonly [string, ...string[]]
}

const PROGRAM = join(import.meta.dirname, 'worker-program.ts')

export const MILLRACE_STREAMS: System = {
  name: 'Millrace',
  command: ({ application, query, state, bootstrap }) => [
    process.execPath,
    PROGRAM,
    application,
    query,
    state,
    bootstrap,
  ],
}

/** Compiles `Nexmark.java` into `folder`. `libs` is a directory with Kafka's jars. */
export function kafkaStreams(libs: string, folder: string): System {
  const source = join(import.meta.dirname, 'Nexmark.java')
  const compiled = spawnSync('javac', ['-nowarn', '-d', folder, '-cp', `${libs}/*`, source])
  if (compiled.status !== 0) throw new Error(`cannot compile ${source}: ${compiled.stderr.toString()}`)
  const options = ['-Xmx1g', '-cp', `${folder}:${libs}/*`]
  return {
    name: 'Kafka Streams',
    command: ({ application, query, state, bootstrap }) => [
      'java',
      ...options,
      'Nexmark',
      application,
      query,
      state,
      bootstrap,
    ],
  }
}
