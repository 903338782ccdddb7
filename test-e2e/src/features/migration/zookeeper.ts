import { execFile, execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { NodeProgram } from '@millrace/chaos'
import { KillableProcess } from '@millrace/chaos/process'
import { freePorts } from '../../../../packages/node/testing/src/ports.ts'
import { SHORT_JVM } from '../../harness/cluster/node-program.ts'
import { START_MS } from './clusters.ts'

const DOWNLOAD = join(import.meta.dirname, '../../../../scripts/setup/kafka-broker')
const LOG4J = `log4j.rootLogger=WARN, out
log4j.appender.out=org.apache.log4j.ConsoleAppender
log4j.appender.out.layout=org.apache.log4j.PatternLayout
log4j.appender.out.layout.ConversionPattern=%d %p %m (%c)%n
`

/** A ZooKeeper server, with the brokers and tools of the Apache Kafka version that ships it. */
export class ZooKeeper extends KillableProcess implements AsyncDisposable {
  private readonly directory = mkdtempSync(join(tmpdir(), 'millrace-zookeeper-'))
  private readonly java: readonly ['java', ...string[]]
  private readonly address: string

  /**
   * Starts ZooKeeper, downloading the jars on first use. Does not wait until ZooKeeper is listening, because the
   * brokers do that themselves.
   */
  static async start(version: string): Promise<ZooKeeper> {
    const libs = execFileSync('bash', [DOWNLOAD, version], { encoding: 'utf8' }).trim()
    const [port = 0] = await freePorts(1)
    return new ZooKeeper(libs, port)
  }

  private constructor(libs: string, port: number) {
    super()
    const [log4j, config] = [join(this.directory, 'log4j.properties'), join(this.directory, 'zoo.cfg')]
    this.java = ['java', ...SHORT_JVM, '-Xmx512m', `-Dlog4j.configuration=file:${log4j}`, '-cp', `${libs}/*`]
    this.address = `127.0.0.1:${port}`
    writeFileSync(log4j, LOG4J)
    writeFileSync(
      config,
      `dataDir=${this.directory}\nclientPortAddress=127.0.0.1\nclientPort=${port}\nadmin.enableServer=false\n`,
    )
    const main = 'org.apache.zookeeper.server.ZooKeeperServerMain'
    const child = this.spawnWithFiles([...this.java, main, config], join(this.directory, 'zookeeper.log'))
    process.once('exit', () => child.kill('SIGKILL'))
  }

  get broker(): NodeProgram {
    return {
      lines: () => [`zookeeper.connect=${this.address}`, `zookeeper.connection.timeout.ms=${START_MS}`],
      prepare: (configFile) => writeFileSync(configFile, withoutKraft(readFileSync(configFile, 'utf8'))),
      command: (configFile) => [...this.java, 'kafka.Kafka', configFile],
    }
  }

  /** Exports the users to a file with the manual's command, and returns the file's path. */
  async printUsers(): Promise<string> {
    const tool = ['kafka.admin.ConfigCommand', '--zookeeper', this.address, '--describe', '--entity-type', 'users']
    const { stdout } = await promisify(execFile)('java', [...this.java.slice(1), ...tool])
    const file = join(this.directory, 'users.txt')
    writeFileSync(file, stdout)
    return file
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill()
    if (process.env['MILLRACE_KEEP'] === undefined) rmSync(this.directory, { recursive: true, force: true })
  }
}

function withoutKraft(properties: string): string {
  return properties
    .replaceAll(/^(process\.roles|controller\.).*\n/gm, '')
    .replaceAll(/,CONTROLLER:.*/g, '')
    .replace('node.id=', 'broker.id=')
}
