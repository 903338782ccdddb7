import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ProcessAdapter } from '../core/adapter.ts'
import type { ClientSpec } from '../core/client.ts'
import { cached, has, HERE, step } from '../core/install.ts'

const JACKSON = 'com.fasterxml.jackson.core:jackson-databind:2.21.2'
/** The JWT library that Kafka's client needs to validate tokens, but does not include. */
const JOSE = 'org.bitbucket.b_c:jose4j:0.9.6'
/** A small heap and only the C1 JIT compiler, because these programs run for just a few seconds. */
export const JAVA_OPTIONS = ['-Xmx256m', '-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1', '-Xshare:auto']

/** Checks that Java and Maven are installed. Returns a message if something is missing. */
export async function missingJava(needs: { compiler?: boolean } = {}): Promise<string | null> {
  if (!(await has('java', '-version'))) return 'java is not installed'
  if (needs.compiler === true && !(await has('javac', '-version'))) return 'javac (a JDK) is not installed'
  return (await has('mvn', '--version')) ? null : 'mvn, which downloads the jars, is not installed'
}

/**
 * Downloads Maven artifacts (group:name:version[:classifier]) with their run-time dependencies into a directory of the
 * cache, and compiles `sources` there.
 */
export function jars(name: string, artifacts: readonly string[], sources: readonly string[] = []): Promise<string> {
  const contents = [...artifacts, sources.map((file) => readFileSync(file, 'utf8')).join('\n')].join('\n')
  return cached(name, contents, async (directory) => {
    const pom = join(directory, 'pom.xml')
    writeFileSync(pom, pomOf(artifacts))
    const copy = [
      'dependency:copy-dependencies',
      `-DoutputDirectory=${join(directory, 'lib')}`,
      '-DincludeScope=runtime',
    ]
    await step('mvn', ['-q', '-B', '-f', pom, ...copy])
    if (sources.length > 0)
      await step('javac', ['-nowarn', '-d', join(directory, 'classes'), '-cp', join(directory, 'lib', '*'), ...sources])
  })
}

function pomOf(artifacts: readonly string[]): string {
  const dependencies = artifacts.map((artifact) => {
    const [group, name, version, classifier = ''] = artifact.split(':')
    return `<dependency><groupId>${group}</groupId><artifactId>${name}</artifactId><version>${version}</version><classifier>${classifier}</classifier></dependency>`
  })
  const own =
    '<modelVersion>4.0.0</modelVersion><groupId>local</groupId><artifactId>jars</artifactId><version>1</version>'
  return `<project>${own}<packaging>pom</packaging><dependencies>${dependencies.join('')}</dependencies></project>\n`
}

function sourcesIn(directory: string): string[] {
  return readdirSync(join(HERE, 'adapters', directory)).map((file) => join(HERE, 'adapters', directory, file))
}

function javaClient(version: string, mainClass: string, directories: readonly string[]): ClientSpec['install'] {
  return async () => {
    const missing = await missingJava({ compiler: true })
    if (missing !== null) return missing
    // Include the no-op slf4j binding. Without a binding, the library prints a message about that.
    const artifacts = [`org.apache.kafka:kafka-clients:${version}`, JACKSON, JOSE, 'org.slf4j:slf4j-nop:1.7.36']
    const directory = await jars(`java-${version}`, artifacts, directories.flatMap(sourcesIn))
    const path = `${join(directory, 'classes')}:${join(directory, 'lib', '*')}`
    const program = { command: 'java', args: [...JAVA_OPTIONS, '-cp', path, mainClass] }
    return { start: (bootstrap, login) => new ProcessAdapter(program, bootstrap, login) }
  }
}

export const java39: ClientSpec = {
  name: 'java-3.9',
  version: '3.9.1',
  limitations: {},
  unsupported: {},
  install: javaClient('3.9.1', 'Adapter', ['java']),
}

export const java4: ClientSpec = {
  name: 'java-4',
  version: '4.4.0',
  limitations: {},
  unsupported: {},
  shareGroups: 'also',
  install: javaClient('4.4.0', 'ShareAdapter', ['java', 'java-share']),
}
