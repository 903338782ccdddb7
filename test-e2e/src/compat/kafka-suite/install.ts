import { globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { jars } from '../../../conformance/clients/java-clients.ts'
import { cached, step } from '../../../conformance/core/install.ts'

export const KAFKA_VERSION = '4.3.1'

const LIBRARIES =
  '_2.13 -tools -streams -streams-scala_2.13 -streams-test-utils -test-common-runtime -test-common-internal-api -test-common-util'
const TESTS = '_2.13 -clients-integration-tests -streams-integration-tests -tools -server'
const FIXTURES = '-clients -streams -server-common -metadata -storage -storage-api -raft -group-coordinator'
const ARTIFACTS = [
  ...LIBRARIES.split(' ').map((name) => `org.apache.kafka:kafka${name}:${KAFKA_VERSION}`),
  ...`${TESTS} ${FIXTURES}`.split(' ').map((name) => `org.apache.kafka:kafka${name}:${KAFKA_VERSION}:test`),
  ...['', '-api', '-params', '-engine'].map((name) => `org.junit.jupiter:junit-jupiter${name}:5.14.3`),
  ...['launcher', 'engine', 'commons'].map((name) => `org.junit.platform:junit-platform-${name}:1.14.3`),
  'org.mockito:mockito-core:5.20.0',
  'org.hamcrest:hamcrest:3.0',
  'org.bouncycastle:bcpkix-jdk18on:1.80',
  'org.javassist:javassist:3.30.2-GA',
  'org.apache.logging.log4j:log4j-slf4j-impl:2.25.4',
]

export interface Suite {
  /** The class paths with which the tests start each system's servers. */
  readonly classPaths: Readonly<Record<'kafka' | 'millrace', string>>
  /** The JUnit selectors of all methods that start a cluster. */
  readonly selectors: readonly string[]
}

/** Downloads Kafka's compiled tests, and builds the runner and the patched classes. */
export async function installSuite(): Promise<Suite> {
  const libraries = join(await jars('kafka-suite-jars', ARTIFACTS), 'lib', '*')
  const sources = globSync(join(import.meta.dirname, 'java', '*.java')).toSorted()
  const contents = [...ARTIFACTS, ...sources.map((file) => readFileSync(file, 'utf8'))].join('\n')
  const built = await cached('kafka-suite', contents, async (directory) => {
    const [runner, patched] = [join(directory, 'runner'), join(directory, 'patched')]
    await step('javac', ['-proc:none', '-cp', libraries, '-d', runner, ...sources])
    mkdirSync(join(runner, 'META-INF/services'), { recursive: true })
    writeFileSync(join(runner, 'META-INF/services/org.junit.jupiter.api.extension.Extension'), 'suite.Worker\n')
    await step('java', ['-cp', `${runner}:${libraries}`, 'suite.Patch', patched])
    writeFileSync(
      join(directory, 'plan'),
      await step('java', ['-cp', `${patched}:${runner}:${libraries}`, 'suite.Plan']),
    )
  })
  const kafka = `${join(built, 'runner')}:${libraries}`
  const selectors = [...new Set(readFileSync(join(built, 'plan'), 'utf8').trim().split('\n'))].toSorted()
  return { classPaths: { kafka, millrace: `${join(built, 'patched')}:${kafka}` }, selectors }
}
