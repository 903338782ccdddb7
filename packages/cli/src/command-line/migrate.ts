import { type Command, Option } from 'commander'
import { collect, withCluster, withConfirmation } from './options.ts'

export function addMigrate(program: Command): void {
  const migrate = program
    .command('migrate')
    .description('migrate topics from another cluster, such as Apache Kafka, preserving offsets and consumer groups')
  const load = () => import('../commands/migration/migrate.ts')
  withSource(migrate.command('plan [topics...]'))
    .description(
      'show what would be copied, the estimated duration, and what will be missing or differ; changes nothing',
    )
    .option('--prefix <text>', 'prefix for the names of the copied topics')
    .action(async (topics, options) => (await load()).plan(topics, options))
  withSource(migrate.command('start [topics...]'))
    .description('start copying topics, such as "orders*" (default: all except __* and _confluent*); safe to rerun')
    .option('--prefix <text>', 'prefix for the names of the copied topics')
    .option('--without-acls', 'copy from a cluster with ACLs even if this one has no authorizer')
    .action(async (topics, options) => (await load()).start(topics, options))
  withSource(migrate.command('status'))
    .description('show the progress of copies and groups, and the next step; exit code 1 if there is a problem')
    .option('--http <host:port,...>', 'HTTP endpoints of the nodes (default: those that the brokers report)')
    .action(async (options) => (await import('../commands/migration/migrate-status.ts')).status(options))
  withSource(migrate.command('verify [topics...]'))
    .description('compare every record of the copies with the source; exit code 1 if they differ')
    .action(async (topics, options) => (await load()).verify(topics, options))
  withSource(withConfirmation(migrate.command('promote [topics...]'), 'only report what blocks the promotion'))
    .description('cut over: make the copies writable, provided they have caught up (default: all)')
    .option('--source-is-lost', 'promote without contacting the source, and report possible data loss')
    .option('--ignore-acl-errors', 'promote even if ACLs or quotas cannot be copied')
    .option('--without-fence', 'let the source topics still accept records, which are not copied')
    .option('--accept-differences <topic>', 'do not compare this copy with its source; may be repeated', collect)
    .option('--ignore-group <group>', "do not copy this share group's start offsets; may be repeated", collect)
    .option('--http <host:port,...>', 'HTTP endpoints of the nodes (default: those that the brokers report)')
    .action(async (topics, options) => (await load()).promoteTopics(topics, options))
  withSource(migrate.command('back [topics...]'))
    .description('fail back: copy group offsets, and records written since the promotion, to the source')
    .action(async (topics, options) => (await load()).migrateBack(topics, options))
}

function withSource(command: Command): Command {
  return withCluster(command).addOption(
    new Option(
      '--from <file>',
      'Kafka client properties file for the source cluster: bootstrap.servers, security.protocol, …',
    ).env('MILLRACE_MIGRATE_FROM'),
  )
}
