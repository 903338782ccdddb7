import { type Command, Option } from 'commander'
import { collect } from './options.ts'

export function addConnect(program: Command): void {
  program
    .command('connect')
    .description('run a worker that moves data between topics and other systems, with settings of Kafka Connect')
    .requiredOption('-c, --config <file>', 'properties file of the worker, such as connect-distributed.properties')
    .option('--override <key=value>', 'setting that replaces the one in the file; may be repeated', collect)
    .option('--pretty', 'write the log as text instead of JSON')
    .action(async (options) => (await import('../commands/connect.ts')).connect(options))
}

function withWorker(command: Command): Command {
  return command
    .addOption(
      new Option('-u, --url <url>', 'REST API of any worker')
        .env('MILLRACE_CONNECT_URL')
        .default('http://127.0.0.1:8083'),
    )
    .option('--json', 'print JSON, one value per line')
}

export function addConnector(program: Command): void {
  const connector = program
    .command('connector')
    .description('create, show, restart, pause, verify and delete connectors')
  const load = () => import('../commands/connector.ts')
  withWorker(connector.command('list'))
    .description('list the connectors, with what they do and their errors')
    .action(async (options) => (await load()).listConnectors(options))
  withWorker(connector.command('create <name>'))
    .description('create a connector, or change its configuration')
    .option('-c, --config <file>', 'JSON file with the configuration, or with connectors as for millrace dev')
    .option('--set <key=value>', 'setting, such as connector.class=file-source; may be repeated', collect)
    .action(async (name, options) => (await load()).createConnector(name, options))
  withWorker(connector.command('status <name>'))
    .description('show what a connector and its tasks do; exit code 1 if one has failed')
    .action(async (name, options) => (await load()).connectorStatus(name, options))
  withWorker(connector.command('restart <name>'))
    .description('start a connector and its tasks again')
    .option('--only-failed', 'restart only what has failed')
    .action(async (name, options) => (await load()).restartConnector(name, options))
  withWorker(connector.command('verify <name>'))
    .description('compare topics and tables; exit code 1 if keys differ, 3 if something could not be verified')
    .option('--repair', 'let a source correct the keys that differ in its topics')
    .option('--timeout <seconds>', 'how long to wait for a connector that makes no progress; default 60')
    .action(async (name, options) => (await import('../commands/connector-verify.ts')).verifyConnector(name, options))
  const actions = {
    pause: 'let a connector rest; its tasks keep their place',
    resume: 'let a paused or stopped connector go on',
    stop: 'end the tasks of a connector, so that its offsets can be changed',
    delete: 'delete a connector; its offsets remain',
  } as const
  for (const [action, description] of Object.entries(actions))
    withWorker(connector.command(`${action} <name>`))
      .description(description)
      .action(async (name, options) => (await load()).changeConnector(name, action as keyof typeof actions, options))
}
