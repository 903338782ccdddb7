import { type Command, Option } from 'commander'
import { parseSize } from '../byte-sizes.ts'
import { alias, whole, positive, collect, withCluster } from './options.ts'

export function addServer(program: Command): void {
  program
    .command('server')
    .description('run one node with settings from a properties file, the environment and flags')
    .option('-c, --config <file>', 'properties file with Kafka’s keys')
    .option(
      '--override <key=value>',
      'setting that replaces the one in the file or the environment; may be repeated',
      collect,
    )
    .option(
      '--nodes <count>',
      'run several nodes with these settings, each in a process of its own; auto is one for each core that has 512 MiB',
    )
    .option('--memory <size>', 'memory to size caches and buffers for (default: the limit of the container)', parseSize)
    .option('--pretty', 'write the log as text instead of JSON')
    .addOption(new Option('--temporary <folder>', 'for the nodes of millrace dev').hideHelp())
    .action(async (options) =>
      options.nodes === undefined
        ? (await import('../commands/server.ts')).server(options)
        : (await import('../nodes/server-nodes.ts')).serverNodes({ ...options, nodes: options.nodes }),
    )
}

export function addDev(program: Command): void {
  program
    .command('dev')
    .description('run a development cluster on this machine')
    .option('-n, --nodes <count>', 'number of nodes; more than one run as a process each', whole, 1)
    .option(
      '-p, --port <port>',
      'port of the first node; the other nodes take the next ones; 0 for free ports',
      whole,
      9092,
    )
    .addOption(
      new Option('--host <address>', 'address to listen on; 0.0.0.0 for all (default: 127.0.0.1)').env(
        'MILLRACE_DEV_HOST',
      ),
    )
    .option(
      '--advertise <host[:port]>',
      'address that clients are told to use; may be repeated, and each further one needs a port of its own',
      collect,
    )
    .option('--advertise-file <file>', 'wait until this file has the first address to advertise')
    .option('--data <folder>', 'keep the data in this folder')
    .option(
      '--http-port <port>',
      'port of the first node for metrics and groups (default: 20000 above --port, or free ones)',
      whole,
    )
    .option(
      '--peer-port <port>',
      'port of the first node for the other nodes (default: 10000 above --port, or free ones)',
      whole,
    )
    .addOption(
      new Option(
        '--registry-port <port>',
        'port of the schema registry (default: 8081, or a free one if that is in use)',
      )
        .argParser(whole)
        .conflicts('registry'),
    )
    .option('--no-registry', 'run no schema registry')
    .addOption(
      new Option('--console-port <port>', 'port of the console (default: 8080, or the next free one)')
        .argParser(whole)
        .conflicts('console'),
    )
    .option('--no-console', 'open no console')
    .option(
      '--topic <name>',
      'topic to create at the start; may be repeated (default: hello, with a few records)',
      collect,
    )
    .option('--json', 'print the addresses as one line of JSON when the cluster is ready')
    .option(
      '--connect [port]',
      'run a worker for connectors, too, with its REST API on this port (default: 8083)',
      whole,
    )
    .option(
      '--connectors <file>',
      'JSON file with connectors to create, as [{ "name": …, "config": … }, …]; implies --connect',
    )
    .option('--verbose', 'print the log of the nodes')
    .action(async (options) => (await import('../commands/dev.ts')).dev(options))
}

export function addDemo(program: Command): void {
  alias(program.command('demo'), '--bootstrap-server <host:port,...>', 'bootstrap')
    .description('run a ride company on a cluster of three nodes: thousands of records a second, and three groups')
    .option(
      '-b, --bootstrap <host:port,...>',
      'use a cluster that runs, without logins; the topics are deleted at the end',
    )
    .option('-p, --port <port>', 'port of the first node; the other nodes take the next ones', whole, 9092)
    .option('--drivers <count>', 'number of drivers, each of which sends a position every second', whole, 3_000)
    .option(
      '--break [seconds]',
      'kill a broker, and later stop a program, with so many seconds before each step (default: 20)',
      positive,
    )
    .option('--seconds <number>', 'end after this time (default: at Ctrl-C)', positive)
    .option('--seed <number>', 'number from which the city is made', whole, 1)
    .option('--json', 'print JSON, one value per line')
    .action(async (options) => (await import('../commands/demo.ts')).demo(options))
}

export function addRegistry(program: Command): void {
  withCluster(program.command('registry'))
    .description('run a schema registry, with the REST API of Confluent’s, beside any Kafka cluster')
    .option('-l, --listener <host:port>', 'where it serves clients', '127.0.0.1:8081')
    .option('--topic <name>', 'topic with the schemas, which all instances share', '_schemas')
    .option('--group <name>', 'name that all instances with this topic have', 'schema-registry')
    .option('--login', 'let users of the cluster log in, who may do what the rules for topics say')
    .option(
      '-c, --config <file>',
      'properties file with ssl.keystore.… for HTTPS, and super.users if the brokers do not show it',
    )
    .action(async (options) => (await import('../commands/registry.ts')).registry(options))
}

export function addConsole(program: Command): void {
  withCluster(program.command('console'))
    .description('open a console for people, in the browser, beside any Kafka cluster')
    .option('-l, --listener <host:port>', 'where it answers browsers', '127.0.0.1:8080')
    .option('--login', 'let people log in with their users of the cluster, and do there what these may')
    .addOption(
      new Option(
        '--registry <url>',
        'address of the schema registry, which may have USER:PASSWORD@ (default: schema.registry.url in --command-config)',
      ).env('MILLRACE_REGISTRY'),
    )
    .option(
      '--connect <url,...>',
      'addresses of the REST API of Kafka Connect, one for each group of workers (default: what the workers tell each other)',
    )
    .option('-c, --config <file>', 'properties file with ssl.keystore.… for HTTPS')
    .action(async (options) => (await import('../commands/console.ts')).serveConsole(options))
}

export function addConfig(program: Command): void {
  program
    .command('config')
    .description('explain the settings of a node')
    .command('explain [key]')
    .description('show the settings that are not the default: where each comes from, and what it means')
    .option('-c, --config <file>', 'properties file with Kafka’s keys')
    .option('--override <key=value>', 'setting as for millrace server; may be repeated', collect)
    .option('--all', 'include the settings with their defaults')
    .option('--json', 'print JSON, one value per line')
    .action(async (key, options) => (await import('../commands/config.ts')).explainConfig(key, options))
}

export function addSecurity(program: Command): void {
  program
    .command('security')
    .description('prepare a cluster with encryption, logins and access rules')
    .command('init <folder>')
    .description(
      'make a certificate authority, the settings and certificates of the nodes, and a file for an administrator',
    )
    .option('-n, --nodes <count>', 'number of nodes (default: 3)', whole)
    .option('-p, --port <port>', 'port of the first node, if all are on this machine (default: 9092)', whole)
    .option(
      '--hosts <host,...>',
      'host of each node, as clients and other nodes reach it (default: all on this machine)',
    )
    .option('--external <host:port,...>', 'with --hosts: a second address of each node, for clients in another network')
    .option('--containers', 'for the containers of deploy/compose.secure.yaml')
    .option('--admin <name>', 'name of the administrator (default: admin)')
    .addHelpText(
      'after',
      '\nIn a folder that has such files, the defaults are what these have,\nand the nodes get new certificates.',
    )
    .action(async (folder, options) => (await import('../commands/security-init.ts')).initSecurity(folder, options))
}

export function addLog(program: Command): void {
  program
    .command('log')
    .description('repair the files of a partition')
    .command('repair <folder>')
    .description('repair the damaged log in the folder of a partition that has no other replica; stop its node before')
    .option('--dry-run', 'show what is lost, and change nothing')
    .option('--json', 'print JSON')
    .action(async (folder, options) => (await import('../commands/log-repair.ts')).repairLog(folder, options))
}

export function addChaos(program: Command): void {
  alias(program.command('chaos'), '--bootstrap-server <host:port,...>', 'bootstrap')
    .description(
      'run a cluster and clients under faults, and check that nothing acknowledged is lost; exit code 1 if it is',
    )
    .option('-m, --minutes <number>', 'how long faults happen', positive, 10)
    .option('--seed <number>', 'repeat the faults of an earlier run (default: random)', whole)
    .option('-n, --nodes <count>', 'number of nodes (default: 3)', whole)
    .option('--faults <kinds>', 'only these kinds, such as kill,pause (default: all that are possible)')
    .addOption(
      new Option('--in <where>', 'where the nodes run (default: where most faults are possible)').choices([
        'containers',
        'namespaces',
        'processes',
      ]),
    )
    .option('-o, --out <folder>', 'folder for the report, and for the logs and data of the nodes after a violation')
    .option('-b, --bootstrap <host:port,...>', 'test your own cluster instead: you cause the faults')
    .addOption(
      new Option(
        '--command-config <file>',
        'properties file of Kafka’s clients, for the connection to your own cluster',
      ).env('MILLRACE_COMMAND_CONFIG'),
    )
    .option('--containers <names>', 'containers of your own cluster, which are killed, paused and restarted')
    .option('--json', 'print the result as one line of JSON')
    .action(async (options) => (await import('../commands/chaos.ts')).chaos(options))
}
