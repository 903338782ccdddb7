import { type Command, Option } from 'commander'
import { parseSize } from '../byte-sizes.ts'
import { addChaosService } from './chaos-service.ts'
import { alias, collect, durationOption, onlyOnce, positive, unsigned, withCluster } from './options.ts'

export function addServer(program: Command): void {
  program
    .command('server')
    .description('run a node, configured by a properties file, environment variables and flags')
    .option('-c, --config <file>', 'properties file, such as Kafka’s server.properties')
    .option('--override <key=value>', 'override a setting in the file or the environment; may be repeated', collect)
    .option(
      '--nodes <count>',
      'run several nodes with these settings, one process each; auto runs one per core, given 512 MiB each',
    )
    .option(
      '--memory <size>',
      'memory limit used to size the heap, caches and buffers (default: the container limit)',
      parseSize,
    )
    .option('--pretty', 'log as text instead of JSON')
    .addOption(new Option('--check', 'check the settings and exit; the node may be running').env('MILLRACE_CHECK_ONLY'))
    .addOption(new Option('--temporary <directory>', 'for the nodes of millrace dev').hideHelp())
    .action(async (options) => {
      if (options.check === true) return (await import('../commands/nodes/server-check.ts')).checkServer(options)
      return options.nodes === undefined
        ? (await import('../commands/nodes/server.ts')).server(options)
        : (await import('../nodes/server-nodes.ts')).serverNodes({ ...options, nodes: options.nodes })
    })
}

export function addDev(program: Command): void {
  program
    .command('dev')
    .description('run a local development cluster')
    .option('-n, --nodes <count>', 'number of nodes; with more than one, each runs in its own process', unsigned, 1)
    .option(
      '-p, --port <port>',
      'client port of the first node; other nodes use consecutive ports; 0 picks free ports',
      unsigned,
      9092,
    )
    .addOption(
      new Option('--host <address>', 'address to listen on, or 0.0.0.0 for all interfaces (default: 127.0.0.1)').env(
        'MILLRACE_DEV_HOST',
      ),
    )
    .option(
      '--advertise <host[:port]>',
      'address advertised to clients; may be repeated, with a separate port for each additional address',
      collect,
    )
    .option('--advertise-file <file>', 'wait for this file and read the first advertised address from it')
    .option('--data <directory>', 'persist data in this directory')
    .option(
      '--http-port <port>',
      'HTTP port of the first node, for metrics and groups (default: --port + 20000, or a free port)',
      unsigned,
    )
    .option(
      '--peer-port <port>',
      'inter-node port of the first node (default: --port + 10000, or a free port)',
      unsigned,
    )
    .addOption(
      new Option('--registry-port <port>', 'schema registry port (default: 8081, or a free port if that is in use)')
        .argParser(unsigned)
        .conflicts('registry'),
    )
    .option('--no-registry', 'disable the schema registry')
    .addOption(
      new Option('--console-port <port>', 'console port (default: 8080, or the next free port)')
        .argParser(unsigned)
        .conflicts('console'),
    )
    .option('--no-console', 'disable the console')
    .option(
      '--topic <name>',
      'topic to create on startup; may be repeated (default: hello, with a few records)',
      collect,
    )
    .option('--json', 'print the addresses as one line of JSON when the cluster is ready')
    .option('--connect [port]', 'also run a connector worker, with its REST API on this port (default: 8083)', unsigned)
    .option(
      '--connectors <file>',
      'JSON file with connectors to create, as [{ "name": …, "config": … }, …]; implies --connect',
    )
    .option('--apply <file>', 'cluster file, or a directory of them, with the topics, schemas and connectors to create')
    .option('--verbose', 'print the node logs')
    .action(async (options) => (await import('../commands/nodes/dev.ts')).dev(options))
}

export function addDemo(program: Command): void {
  alias(program.command('demo'), '--bootstrap-server <host:port,...>', 'bootstrap')
    .description('run a simulated ride-hailing workload on three nodes: thousands of records per second, three groups')
    .option('-b, --bootstrap <host:port,...>', 'use an existing cluster; the demo topics are deleted on exit')
    .option('--command-config <file>', 'Kafka client properties file for the existing cluster')
    .option('-p, --port <port>', 'client port of the first node; other nodes use consecutive ports', unsigned, 9092)
    .option('--drivers <count>', 'number of drivers; each sends one position per second', unsigned, 3_000)
    .option(
      '--break [seconds]',
      'inject faults: kill a broker, then stop an application, waiting this long before each step (default: 20)',
      positive,
    )
    .option('--seconds <number>', 'exit after this many seconds (default: run until Ctrl-C)', positive)
    .option('--seed <number>', 'random seed for the simulated city', unsigned, 1)
    .option('--json', 'print JSON, one value per line')
    .action(async (options) => (await import('../commands/nodes/demo.ts')).demo(options))
}

export function addRegistry(program: Command): void {
  withCluster(program.command('registry'))
    .description('run a Confluent-compatible schema registry for any Kafka cluster')
    .option('-l, --listener <host:port>', 'address to listen on', '127.0.0.1:8081')
    .option('--topic <name>', 'topic that stores the schemas, shared by all instances', '_schemas')
    .option('--group <name>', 'group id, shared by all instances that use the topic', 'schema-registry')
    .option(
      '--login',
      'require authentication as a cluster user, and authorize requests by topic ACLs (default: on a network address, if the registry has credentials)',
    )
    .option('--no-login', 'let everyone who reaches the listener read and change schemas')
    .option('--allow-http', 'accept passwords without TLS on a network address, as behind an HTTPS proxy')
    .option(
      '-c, --config <file>',
      'properties file with ssl.keystore.* for HTTPS, and super.users if the brokers do not expose it',
    )
    .action(async (options) => (await import('../commands/services/registry.ts')).registry(options))
}

export function addConsole(program: Command): void {
  withCluster(program.command('console'))
    .description('run the web console for any Kafka cluster')
    .option('-l, --listener <host:port>', 'address to listen on', '127.0.0.1:8080')
    .option(
      '--login',
      'require users to log in with their cluster credentials; their ACLs apply (default: on a network address, if the console has credentials)',
    )
    .option('--no-login', 'let everyone who reaches the listener see what the console sees')
    .option('--allow-http', 'accept passwords without TLS on a network address, as behind an HTTPS proxy')
    .addOption(
      new Option(
        '--registry <url>',
        'schema registry URL, optionally with USER:PASSWORD@ (default: schema.registry.url in --command-config)',
      ).env('MILLRACE_REGISTRY'),
    )
    .option(
      '--connect <url,...>',
      'Kafka Connect REST URLs, one per Connect cluster (default: the URLs that the workers advertise)',
    )
    .option('-c, --config <file>', 'properties file with ssl.keystore.* for HTTPS')
    .action(async (options) => (await import('../commands/services/console.ts')).serveConsole(options))
}

export function addConfig(program: Command): void {
  program
    .command('config')
    .description('explain the settings of a node')
    .command('explain [key]')
    .description('show each non-default setting with its source and description')
    .option('-c, --config <file>', 'properties file, such as Kafka’s server.properties')
    .option('--override <key=value>', 'override a setting, as for millrace server; may be repeated', collect)
    .option('--all', 'include settings that have their default value')
    .option('--json', 'print JSON, one value per line')
    .action(async (key, options) => (await import('../commands/cluster/config.ts')).explainConfig(key, options))
}

export function addSecurity(program: Command): void {
  program
    .command('security')
    .description('set up a cluster with TLS, authentication and ACLs')
    .command('init <directory>')
    .description(
      'generate a CA, a certificate and properties file for each node, and client properties for an administrator',
    )
    .option('-n, --nodes <count>', 'number of nodes (default: 3)', unsigned)
    .option('-p, --port <port>', 'client port of the first node, if all nodes are local (default: 9092)', unsigned)
    .option(
      '--hosts <host,...>',
      'host name of each node, as used by clients and other nodes (default: all nodes are local)',
    )
    .option('--external <host:port,...>', 'with --hosts: external address of each node, for clients in another network')
    .option('--containers', 'generate files for the containers of deploy/compose.secure.yaml')
    .option('--admin <name>', 'user name of the administrator (default: admin)')
    .option('--name <name>', 'readable name of the cluster')
    .option('--new-ca', 'generate a new CA for an existing cluster whose CA files are no longer in the directory')
    .option('--registry', 'run the schema registry on each node')
    .option('--console', 'run the web console on each node')
    .option('--bucket <url>', 'bucket for backups and tiered storage: s3://BUCKET/PREFIX, or a shared directory')
    .addHelpText(
      'after',
      '\nIf the directory is already initialized, options default to its existing configuration,\nand the node certificates are renewed.',
    )
    .action(async (dir, options) => (await import('../commands/security/security-init.ts')).initSecurity(dir, options))
}

const AT = 'use the newest restore point that is not after this time, such as "2026-01-31 12:00" or "2 h ago"'

export function addBackup(program: Command): void {
  const backup = program.command('backup').description('take and verify restore points in the bucket of a cluster')
  withCluster(backup.command('now'))
    .description('take a restore point, and wait until it is complete')
    .action(async (options) => (await import('../commands/backups/backup.ts')).backUpNow(options))
  withCluster(backup.command('verify'))
    .description('download a restore point and verify all its checksums; exit code 1 if it is damaged')
    .option('--at <time>', AT)
    .action(async (options) => (await import('../commands/backups/backup.ts')).verifyBackup(options))
}

export function addRestore(program: Command): void {
  withCluster(program.command('restore [url]'))
    .description('restore an empty cluster from the bucket of a lost one, or one topic into a running cluster')
    .option('--at <time>', AT)
    .addOption(new Option('--list', 'list the restore points').conflicts(['at', 'data', 'topic', 'fromSnapshot']))
    .addOption(
      new Option('--topic <name>', 'restore only this topic, into a running cluster')
        .argParser(onlyOnce)
        .conflicts(['data', 'force', 'fromSnapshot']),
    )
    .option('--as <name>', 'with --topic: name of the new topic (default: the old name)')
    .addOption(
      new Option(
        '--from-snapshot',
        'ignore the restore points; restore the metadata and all uploaded segments of tiered topics',
      ).conflicts('at'),
    )
    .option('--dry-run', 'show what would be restored and what is missing, without changing anything')
    .option('--force', 'take the bucket even from a cluster that is still running')
    .option('--allow-missing', 'restore the rest if the backup lacks records, or has corrupt ones')
    .option('--max-replication-factor <count>', 'lower higher replication factors, for a smaller cluster', unsigned)
    .addOption(
      new Option(
        '--data <directory>',
        'start a local cluster in this directory, as millrace dev does, and restore it',
      ).conflicts('bootstrap'),
    )
    .addOption(
      new Option('--rehearse', 'with --data: only read the bucket, which is the default').conflicts('takeOver'),
    )
    .option('--take-over', 'with --data: make the local cluster the owner of the bucket, in place of the lost one')
    .option('-n, --nodes <count>', 'with --data: number of nodes (default: 1)', unsigned)
    .option('-p, --port <port>', 'with --data: client port of the first node (default: 9092)', unsigned)
    .action(async (url, options, command: Command) => {
      const isClusterNamed = ['bootstrap', 'commandConfig'].some(
        (name) => (command.getOptionValueSource(name) ?? 'default') !== 'default',
      )
      await (await import('../commands/backups/restore.ts')).restore(url, { ...options, isClusterNamed })
    })
}

export function addChaos(program: Command): void {
  const chaos = program.command('chaos')
  addChaosService(chaos)
  alias(chaos, '--bootstrap-server <host:port,...>', 'bootstrap')
    .description('run a cluster and clients under fault injection; exit code 1 if it fails, 3 if it is inconclusive')
    .option('-m, --minutes <number>', 'duration of fault injection, in minutes', positive, 10)
    .option('--seed <number>', 'random seed, to replay the faults of an earlier run (default: random)', unsigned)
    .option('-n, --nodes <count>', 'number of nodes (default: 3)', unsigned)
    .option(
      '--faults <kinds>',
      'fault types to inject, such as kill,pause, or the groups sick and all (default: all but those of a sick node)',
    )
    .addOption(
      durationOption('--latency-goal', 'a write that takes longer counts as slow', {
        min: '1ms',
        max: '1min',
        fallback: '250ms',
      }),
    )
    .addOption(
      durationOption('--max-recovery', 'fail the run if writes stay slow for longer (default: no limit)', {
        min: '0s',
        max: '1h',
        fallback: '10s',
      }).default(undefined),
    )
    .addOption(
      new Option('--in <where>', 'where to run the nodes (default: where the most faults work)').choices([
        'containers',
        'namespaces',
        'processes',
      ]),
    )
    .option('--node-config <key=value>', 'setting of the nodes, such as flush.mode=pagecache; may be repeated', collect)
    .option(
      '--topic-config <key=value>',
      'setting of the topics, such as min.insync.replicas=1; may be repeated',
      collect,
    )
    .option('-r, --replication-factor <count>', 'replicas of the topics (default: that of the cluster)', unsigned)
    .option(
      '--workload <command|module>',
      'your own client: a shell command that prints JSON lines, or a JS or TS file',
    )
    .option('-o, --out <directory>', 'directory for the report and, after a violation, the logs and data of the nodes')
    .option('-b, --bootstrap <host:port,...>', 'test an existing cluster instead; you inject the faults')
    .addOption(
      new Option('--command-config <file>', 'Kafka client properties file for the existing cluster').env(
        'MILLRACE_COMMAND_CONFIG',
      ),
    )
    .option('--expect-down <ids>', 'brokers of the existing cluster that you will stop or cut off, such as 1,2')
    .option('--containers <names>', 'containers of the existing cluster to kill, pause, restart and disconnect')
    .option('--json', 'print the result as one line of JSON')
    .action(async (options, command: Command) => {
      // Use an existing cluster only if it is named on the command line. An environment variable alone must not
      // redirect a local run to that cluster.
      const isNamed = options.bootstrap !== undefined || command.getOptionValueSource('commandConfig') === 'cli'
      await (
        await import('../commands/checks/chaos.ts')
      ).chaos({ ...options, commandConfig: isNamed ? options.commandConfig : undefined })
    })
}
