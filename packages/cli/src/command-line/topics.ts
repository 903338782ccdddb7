import { type Command, Option } from 'commander'
import { alias, collect, collectIntegers, registryOption, unsigned, withCluster, withConfirmation } from './options.ts'

export function addTopic(program: Command): void {
  const topic = program
    .command('topic')
    .description('create, list, describe, alter, reassign and delete topics, delete records, and elect leaders')
  const load = () => import('../commands/topics/topic.ts')
  withCluster(topic.command('create <name>'))
    .description('create a topic')
    .option('-p, --partitions <count>', 'number of partitions (default: num.partitions on the broker)', unsigned)
    .option(
      '-r, --replication-factor <count>',
      'replication factor (default: default.replication.factor on the broker)',
      unsigned,
    )
    .option('--config <key=value>', 'topic setting, such as retention.ms=3d; may be repeated', collect)
    .option('--if-not-exists', 'do not fail if the topic already exists')
    .action(async (name, options) => (await load()).createTopic(name, options))
  withCluster(topic.command('list'))
    .description('list topics')
    .option('--internal', 'include internal topics')
    .action(async (options) => (await load()).listTopics(options))
  withCluster(topic.command('describe [name]'))
    .description('show partitions, replicas, offsets and settings')
    .option('--unavailable-partitions', 'show only partitions without a leader, in this topic or in all topics')
    .action(async (name, options) => {
      if (options.unavailablePartitions !== true) return (await load()).describeTopic(name, options)
      const { unavailablePartitions } = await import('../commands/topics/unavailable-partitions.ts')
      return unavailablePartitions(name, options)
    })
  withCluster(withConfirmation(topic.command('alter <name>')))
    .description('change the settings or replication factor of a topic, or add partitions')
    .option('-p, --partitions <count>', 'new number of partitions', unsigned)
    .option('-r, --replication-factor <count>', 'new replication factor', unsigned)
    .option('--config <key=value>', 'setting to change, such as retention.bytes=10GB; may be repeated', collect)
    .option('--delete-config <key,...>', 'settings to reset to their defaults; may be repeated', collect)
    .action(async (name, options) => (await load()).alterTopic(name, options))
  alias(withCluster(topic.command('reassign [name]')), '--reassignment-json-file <file>', 'fromFile')
    .description('reassign partitions to other brokers, or list the reassignments in progress')
    .option(
      '--partition <n=brokers>',
      'assign a partition to these brokers, preferred leader first, as in 0=1,2,3; may be repeated',
      collect,
    )
    .option(
      '--brokers <ids>',
      'spread all partitions, or those given with --partition N, across these brokers and their racks',
    )
    .option('--from-file <file>', 'assign the partitions in a JSON file of kafka-reassign-partitions')
    .option('--cancel', 'cancel the reassignments of the topic, or of the partitions given with --partition N')
    .option('--wait', 'wait until the new replicas have caught up; fail if a move is cancelled')
    .action(async (name, options) => (await import('../commands/topics/reassign.ts')).reassign(name, options))
  withCluster(withConfirmation(topic.command('elect [name]')))
    .description('run a preferred leader election, for this topic or all topics')
    .option('-p, --partition <number>', 'only this partition; may be repeated', collectIntegers)
    .option('--unclean', 'allow out-of-sync replicas to lead offline partitions; records they lack are lost')
    .action(async (name, options) => (await import('../commands/topics/topic-elect.ts')).electLeaders(name, options))
  withCluster(topic.command('verify <name>'))
    .description('check all replicas for damage, repair and compare them; exit code 1 unless all are intact in the end')
    .option('-p, --partition <number>', 'only this partition; may be repeated', collectIntegers)
    .action(async (name, options) => (await import('../commands/topics/topic-verify.ts')).verifyTopic(name, options))
  addDeletions(topic)
}

function addDeletions(topic: Command): void {
  withCluster(withConfirmation(topic.command('delete-records <name>')))
    .description('delete the oldest records of a topic')
    .requiredOption(
      '--before <where>',
      'delete records before this position: latest (deletes all), offset:N, or a time such as 2026-01-31T12:00:00Z',
    )
    .option('-p, --partition <number>', 'only this partition; may be repeated', collectIntegers)
    .action(async (name, options) =>
      (await import('../commands/topics/delete-records.ts')).deleteRecords(name, options),
    )
  withCluster(withConfirmation(topic.command('delete <name>')))
    .description('delete a topic and its records')
    .option('--skip-backup', 'take no final restore point, so that an undelete loses the newest records')
    .action(async (name, options) => (await import('../commands/topics/topic-delete.ts')).deleteTopic(name, options))
  addUndelete(topic)
}

function addUndelete(topic: Command): void {
  withCluster(topic.command('undelete <name>'))
    .description(
      'bring back a deleted topic from the bucket, with its scheduled records and the positions of its groups',
    )
    .option('--at <time>', 'if the name was used again: the topic that had it at this time')
    .option('--dry-run', 'show what would come back and what is missing, without changing anything')
    .option('--max-replication-factor <count>', 'lower a higher replication factor, for a smaller cluster', unsigned)
    .action(async (name, options) => (await import('../commands/backups/undelete.ts')).undelete(name, options))
}

export function addProduce(program: Command): void {
  const command = withCluster(program.command('produce <topic>'))
  alias(command, '--producer.config <file>', 'commandConfig')
  command
    .description('produce one record per non-empty line of standard input, or a single record with --value')
    .option('-v, --value <text>', 'produce a single record with this value instead of reading standard input')
    .option('-k, --key <text>', 'key for the record given with --value')
    .option('-H, --header <key=value>', 'header for every record; may be repeated, even with the same key', collect)
    .option('-K, --key-separator <text>', 'separator between key and value in each line; \\t is a tab')
    .option('--null <text>', 'marker for a null key or value, such as NULL; "" treats empty ones as null')
    .option(
      '--encoding <name>',
      'encoding of standard input, such as windows-1252; bytes disables conversion (default: UTF-8, or UTF-16 with a byte order mark)',
    )
    .option('--value-format <type>', 'serialize JSON input values as avro, protobuf or json-schema')
    .option('--key-format <type>', 'like --value-format, for keys')
    .option('--schema <file>', 'value schema to register and use (default: the latest schema of the topic)')
    .option('--key-schema <file>', 'like --schema, for keys')
    .option('--reference <name=subject:version>', 'schema referenced by --schema; may be repeated', collect)
    .option('--message <name>', 'Protobuf message type (default: the first in the schema)')
    .addOption(registryOption())
    .option('-p, --partition <number>', 'partition to produce to (default: chosen by key)', unsigned)
    .addOption(
      new Option('--deliver-after <duration>', 'schedule the records with this delay, such as 30m').conflicts(
        'deliverAt',
      ),
    )
    .option('--deliver-at <time>', 'schedule the records for this time, such as 2026-01-31T12:00:00Z')
    .option(
      '--schedule-id <id>',
      'ID of the scheduled record given with --value; replaces a waiting record with this ID',
    )
    .addOption(
      new Option('--acks <acks>', 'required acknowledgements: all in-sync replicas, the leader (1) or none (0)')
        .choices(['all', '1', '0'])
        .default('all'),
    )
    .addOption(
      new Option('-z, --compression <codec>', 'compression codec')
        .choices(['none', 'gzip', 'snappy', 'lz4', 'zstd'])
        .default('none'),
    )
    .action(async (topic, options, command: Command) => {
      const hasRegistry = command.getOptionValueSource('registry') === 'cli'
      return (await import('../commands/records/produce.ts')).produce(topic, { ...options, hasRegistry })
    })
}

export function addConsume(program: Command): void {
  const command = withCluster(program.command('consume <topic>'))
  alias(command, '--consumer.config <file>', 'commandConfig')
  alias(command, '--from-beginning', 'from', () => 'earliest')
  alias(command, '--max-messages <number>', 'count', unsigned)
  command
    .description('consume records from a topic, without a consumer group')
    .option('-p, --partition <number>', 'read only this partition', unsigned)
    .option(
      '-f, --from <where>',
      'start position: earliest, latest, offset:N, epoch milliseconds, or a time such as 2026-01-31T12:00:00Z',
      'earliest',
    )
    .addOption(
      new Option('--tail <count>', 'print the last records of the topic in timestamp order, then exit')
        .argParser(unsigned)
        .conflicts(['from', 'count']),
    )
    .option('--follow', 'with --tail: keep printing new records')
    .option('-e, --until-end', 'exit at the end offsets that the partitions had on startup')
    .option('-c, --count <number>', 'exit after this many records', unsigned)
    .option('-K, --key-separator <text>', 'print the key and this separator before the value; \\t is a tab')
    .option('--headers', 'print the headers first, as key=value,key=value and a tab')
    .option('--null <text>', 'text to print for a null key or value (default: nothing)')
    .option('--decode', 'decode keys and values that use a schema registry, and print them as JSON')
    .option('--value-format <type>', 'decode all values as avro, protobuf or json-schema')
    .option('--key-format <type>', 'like --value-format, for keys')
    .option('--bytes-with-length', 'when decoding, read the Avro schema "bytes" with a length prefix')
    .addOption(registryOption())
    .action(async (topic, options, command: Command) => {
      // A registry URL in the environment may be meant for other commands, so it does not imply --decode.
      const decode = options.decode === true || command.getOptionValueSource('registry') === 'cli'
      return (await import('../commands/records/consume.ts')).consume(topic, { ...options, decode })
    })
}
