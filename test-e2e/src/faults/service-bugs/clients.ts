// Builds the command that runs each client's service. Startup time matters, because a check starts the service about 17
// times.
import { globSync, readFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { checkService } from '@millrace/testing'
import { build } from 'rolldown'
import { JAVA_OPTIONS } from '../../../conformance/clients/java-clients.ts'
import { cached, runProgram, step } from '../../../conformance/core/install.ts'

const HERE = import.meta.dirname
const CONFLUENT = 'confluent-kafka==2.16.2'

export const ORDERS = Array.from({ length: 12 }, (_, id) => ({ key: `customer-${id % 4}`, value: { id } }))

export const CLIENTS = {
  millrace: () => bundled('millrace-service'),
  kafkajs: () => bundled('kafkajs-service'),
  python: () => python(join(HERE, 'service.py')),
  java,
}

async function bundled(name: string): Promise<readonly string[]> {
  const file = join(HERE, '../../../../.cache/service-bugs', `${name}.mjs`)
  const external = [/^@node-rs\//, 'lz4-napi', 'snappy', 'aws-msk-iam-sasl-signer-js', 'google-auth-library']
  await build({ input: join(HERE, `${name}.ts`), platform: 'node', external, output: { file, codeSplitting: false } })
  return ['env', `NODE_COMPILE_CACHE=${file}.cache`, process.execPath, file]
}

/** Returns the command that runs a Python script with confluent-kafka, which wraps librdkafka. */
export async function python(script: string): Promise<readonly string[]> {
  const directory = await cached('service-python', CONFLUENT, (target) =>
    step('python3', ['-m', 'pip', 'install', '--quiet', '--only-binary', ':all:', '--target', target, CONFLUENT]),
  )
  // Resolve the real executable, because a version manager's shim starts more slowly than Python itself.
  const { out } = await runProgram('python3', ['-c', 'import sys; print(sys.executable)'])
  return ['env', `PYTHONPATH=${directory}`, out.trim(), '-S', script]
}

export function javaClientJars(): readonly string[] {
  const libs = globSync(join(process.env['KAFKA_LIBS'] ?? '', '{kafka-clients,slf4j-api}-*.jar')).sort()
  if (libs.length === 0) throw new Error("Kafka's jars are missing. Install them with: npm run setup -- kafka")
  return libs
}

async function java(): Promise<readonly string[]> {
  const libs = javaClientJars()
  const source = join(HERE, 'Service.java')
  const command = (directory: string, archiveOption: string): readonly string[] => {
    const classPath = [join(directory, 'service.jar'), ...libs].join(delimiter)
    return [
      'java',
      ...JAVA_OPTIONS,
      '-XX:-UsePerfData',
      `-XX:${archiveOption}=${join(directory, 'classes.jsa')}`,
      '-cp',
      classPath,
      'Service',
    ]
  }
  const directory = await cached('service-java', readFileSync(source, 'utf8') + libs.join(), async (target) => {
    await step('javac', ['-cp', libs.join(delimiter), '-d', target, source])
    await step('jar', ['cf', join(target, 'service.jar'), '-C', target, 'Service.class'])
    // Run without faults first to create a class data archive, which speeds up JVM startup but is optional.
    await checkService({
      command: command(target, 'ArchiveClassesAtExit'),
      env: { BUG: '' },
      inputs: { orders: ORDERS },
      outputs: ['invoices'],
      scenarios: [],
    })
  })
  return command(directory, 'SharedArchiveFile')
}
