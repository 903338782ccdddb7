import { type Command, Option } from 'commander'
import { withCluster } from './options.ts'

export function addMigrate(program: Command): void {
  const migrate = program
    .command('migrate')
    .description('move topics here from another cluster, such as one of Apache Kafka, with their offsets and groups')
  const load = () => import('../commands/migrate.ts')
  withSource(migrate.command('plan [topics...]'))
    .description(
      'show what would be copied, how long it takes, and what will not arrive or will differ; changes nothing',
    )
    .option('--prefix <text>', 'put this before the names of the copies')
    .action(async (topics, options) => (await load()).plan(topics, options))
  withSource(migrate.command('start [topics...]'))
    .description('begin to copy topics, such as "orders*" (default: all but __* and _confluent*); can be repeated')
    .option('--prefix <text>', 'put this before the names of the copies')
    .action(async (topics, options) => (await load()).start(topics, options))
  withSource(migrate.command('status'))
    .description('show how far the copies and groups are, and what comes next; exit code 1 if something is wrong')
    .option('--http <host:port,...>', 'HTTP endpoints of the nodes (default: those that they report)')
    .action(async (options) => (await import('../commands/migrate-status.ts')).status(options))
  withSource(migrate.command('verify [topics...]'))
    .description('compare all records of the copies with the source; exit code 1 if something differs')
    .action(async (topics, options) => (await load()).verify(topics, options))
  withSource(migrate.command('promote [topics...]'))
    .description('let clients write to the copies, if nothing is missing in them (default: all)')
    .option('--dry-run', 'only show what is in the way')
    .option('--source-is-lost', 'promote without the source, and show what may be missing')
    .option('--http <host:port,...>', 'HTTP endpoints of the nodes (default: those that they report)')
    .action(async (topics, options) => (await load()).promoteTopics(topics, options))
  withSource(migrate.command('back [topics...]'))
    .description(
      'return to the source: the offsets of groups, and the records that were written here after the promotion',
    )
    .action(async (topics, options) => (await load()).back(topics, options))
}

function withSource(command: Command): Command {
  return withCluster(command).addOption(
    new Option(
      '--from <file>',
      'properties file of Kafka’s clients for the source: bootstrap.servers, security.protocol, …',
    ).env('MILLRACE_MIGRATE_FROM'),
  )
}
