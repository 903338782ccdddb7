import { execFile, spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { createDirectory } from '../../../../packages/cli/test/bundle.ts'

const POM = join(import.meta.dirname, 'pom.xml')
const CACHE = join(import.meta.dirname, '../../../../.cache/debezium')

export const HAS_MAVEN = spawnSync('mvn', ['-version']).status === 0

export interface JavaLibraries {
  /** A directory with the jars of Kafka Connect. */
  readonly worker: string
  /** The `plugin.path` directory, which contains Debezium's connectors. */
  readonly plugins: string
}

/** Downloads Kafka Connect and Debezium with Maven, once for each version of `pom.xml`. */
export async function javaLibraries(): Promise<JavaLibraries> {
  const directory = join(CACHE, createHash('sha256').update(readFileSync(POM)).digest('hex').slice(0, 12))
  if (!existsSync(directory))
    await createDirectory(directory, async (fresh) => {
      await copyJars('worker', join(fresh, 'worker'))
      await copyJars('connectors', join(fresh, 'plugins/debezium'))
    })
  return { worker: join(directory, 'worker'), plugins: join(directory, 'plugins') }
}

async function copyJars(profile: string, directory: string): Promise<void> {
  const args = ['-q', '-B', '-f', POM, '-P', profile, 'dependency:copy-dependencies', `-DoutputDirectory=${directory}`]
  await promisify(execFile)('mvn', [...args, '-DincludeScope=runtime'])
}
