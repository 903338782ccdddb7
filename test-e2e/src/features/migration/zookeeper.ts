import { execFile, execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { NodeProgram } from '@millrace/chaos'
import { freePorts } from '../../../../packages/node/testing/src/ports.ts'
import { SHORT_JVM } from '../../harness/cluster/node-program.ts'
import { ScratchServer } from '../../harness/scratch-server.ts'

const DOWNLOAD = join(import.meta.dirname, '../../../../scripts/setup/kafka-broker')
const LOG4J = `log4j.rootLogger=WARN, out
log4j.appender.out=org.apache.log4j.ConsoleAppender
log4j.appender.out.layout=org.apache.log4j.PatternLayout
log4j.appender.out.layout.ConversionPattern=%d %p %m (%c)%n
`

/** A ZooKeeper server, with the brokers and tools of the Apache Kafka version that ships it. */
export class ZooKeeper extends ScratchServer {
  private readonly java: readonly ['java', ...string[]]
  private readonly address: string

  /** Starts ZooKeeper, downloading the jars on first use. */
  static async start(version: string): Promise<ZooKeeper> {
    const libs = execFileSync('bash', [DOWNLOAD, version], { encoding: 'utf8' }).trim()
    const [port = 0] = await freePorts(1)
    const zooKeeper = new ZooKeeper(libs, port)
    const main = ['org.apache.zookeeper.server.ZooKeeperServerMain', 'zoo.cfg']
    return zooKeeper.start({ command: [...zooKeeper.java, ...main], ready: port })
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
  }

  get broker(): NodeProgram {
    return {
      startTimeoutMs: 300_000,
      lines: () => [`zookeeper.connect=${this.address}`, `zookeeper.connection.timeout.ms=300000`],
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
}

function withoutKraft(properties: string): string {
  return properties
    .replaceAll(/^(process\.roles|controller\.).*\n/gm, '')
    .replaceAll(/,CONTROLLER:.*/g, '')
    .replace('node.id=', 'broker.id=')
}
