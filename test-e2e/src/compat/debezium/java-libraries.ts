import { execFile, spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'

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
  if (!existsSync(directory)) {
    const unfinished = `${directory}.${process.pid}`
    mkdirSync(unfinished, { recursive: true })
    try {
      await copyJars('worker', join(unfinished, 'worker'))
      await copyJars('connectors', join(unfinished, 'plugins/debezium'))
      moveUnlessThere(unfinished, directory)
    } finally {
      rmSync(unfinished, { recursive: true, force: true })
    }
  }
  return { worker: join(directory, 'worker'), plugins: join(directory, 'plugins') }
}

/** Renames a directory, unless another process has already created the target. */
function moveUnlessThere(from: string, to: string): void {
  try {
    renameSync(from, to)
  } catch (error) {
    if (!existsSync(to)) throw error
  }
}

async function copyJars(profile: string, directory: string): Promise<void> {
  const args = ['-q', '-B', '-f', POM, '-P', profile, 'dependency:copy-dependencies', `-DoutputDirectory=${directory}`]
  await promisify(execFile)('mvn', [...args, '-DincludeScope=runtime'])
}
