import { type Command, Option } from 'commander'
import { collect, commandConfigOption, withConfirmation } from './options.ts'

export function addConnect(program: Command): void {
  program
    .command('connect')
    .description('run a connector worker, configured like a Kafka Connect worker')
    .requiredOption('-c, --config <file>', 'properties file of the worker, such as connect-distributed.properties')
    .option(
      '--command-config <file>',
      'Kafka client properties file with the connection settings; --config overrides it',
    )
    .option('--override <key=value>', 'override a setting in the file; may be repeated', collect)
    .option('--pretty', 'log as text instead of JSON')
    .action(async (options) => (await import('../commands/connectors/connect.ts')).connect(options))
}

function withWorker(command: Command): Command {
  return command
    .addOption(
      new Option('-u, --url <url>', 'URL of the REST API of any worker')
        .env('MILLRACE_CONNECT_URL')
        .default('http://127.0.0.1:8083'),
    )
    .addOption(
      commandConfigOption('Kafka client properties file, whose SASL user logs in if the worker has rest.users'),
    )
    .option('--json', 'print JSON, one value per line')
}

export function addConnector(program: Command): void {
  const connector = program
    .command('connector')
    .description('create, show, restart, pause, verify and delete connectors')
  const load = () => import('../commands/connectors/connector.ts')
  withWorker(connector.command('list'))
    .description('list connectors with their state and errors')
    .action(async (options) => (await load()).listConnectors(options))
  withWorker(connector.command('create <name>'))
    .description('create a connector, or update its configuration')
    .option(
      '-c, --config <file>',
      'JSON or properties file with the configuration, or a JSON list of connectors as for millrace dev',
    )
    .option('--set <key=value>', 'connector setting, such as connector.class=file-source; may be repeated', collect)
    .action(async (name, options) => (await load()).createConnector(name, options))
  withWorker(connector.command('status <name>'))
    .description('show the state of a connector and its tasks; exit code 1 if any has failed')
    .action(async (name, options) => (await load()).connectorStatus(name, options))
  withWorker(connector.command('restart <name>'))
    .description('restart a connector and its tasks')
    .option('--only-failed', 'restart only the failed connector or tasks')
    .action(async (name, options) => (await load()).restartConnector(name, options))
  withWorker(connector.command('verify <name>'))
    .description('compare topics and tables; exit code 1 if keys differ, 3 if something could not be verified')
    .option('--repair', 'have a source connector repair the keys that differ in its topics')
    .option('--timeout <seconds>', 'time to wait for a connector that makes no progress (default: 60)')
    .action(async (name, options) =>
      (await import('../commands/connectors/connector-verify.ts')).verifyConnector(name, options),
    )
  const actions = {
    pause: 'pause a connector; its tasks stay assigned',
    resume: 'resume a paused or stopped connector',
    stop: 'stop a connector and shut down its tasks, so that its offsets can be altered',
  } as const
  for (const [action, description] of Object.entries(actions))
    withWorker(connector.command(`${action} <name>`))
      .description(description)
      .action(async (name, options) => (await load()).changeConnector(name, action as keyof typeof actions, options))
  withWorker(withConfirmation(connector.command('delete <name>')))
    .description('delete a connector; its offsets are retained')
    .action(async (name, options) => (await load()).deleteConnector(name, options))
}
