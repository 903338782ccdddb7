import { type Command, Option } from 'commander'
import { alias, whole, collectWhole, collect, registryOption, withCluster } from './options.ts'

export function addTopic(program: Command): void {
  const topic = program
    .command('topic')
    .description('create, list, describe, alter, reassign and delete topics, delete records, and elect leaders')
  const load = () => import('../commands/topic.ts')
  withCluster(topic.command('create <name>'))
    .description('create a topic')
    .option('-p, --partitions <count>', 'number of partitions (default: num.partitions of the broker)', whole)
    .option(
      '-r, --replication-factor <count>',
      'number of replicas (default: default.replication.factor of the broker)',
      whole,
    )
    .option('--config <key=value>', 'setting of the topic, such as retention.ms=3d; may be repeated', collect)
    .option('--if-not-exists', 'succeed if the topic exists already')
    .action(async (name, options) => (await load()).createTopic(name, options))
  withCluster(topic.command('list'))
    .description('list the topics')
    .option('--internal', 'include internal topics')
    .action(async (options) => (await load()).listTopics(options))
  withCluster(topic.command('describe [name]'))
    .description('show partitions, replicas, offsets and settings')
    .option('--unavailable-partitions', 'show only partitions without a leader, of this topic or of all')
    .action(async (name, options) => {
      if (options.unavailablePartitions !== true) return (await load()).describeTopic(name, options)
      const { unavailablePartitions } = await import('../commands/unavailable-partitions.ts')
      return unavailablePartitions(name, options)
    })
  withCluster(topic.command('alter <name>'))
    .description('change the settings or the number of replicas, or raise the number of partitions')
    .option('-p, --partitions <count>', 'new number of partitions', whole)
    .option('-r, --replication-factor <count>', 'new number of replicas', whole)
    .option('--config <key=value>', 'setting to change, such as retention.bytes=10GB; may be repeated', collect)
    .option('--delete-config <key>', 'setting to return to its default; may be repeated', collect)
    .action(async (name, options) => (await load()).alterTopic(name, options))
  withCluster(topic.command('reassign [name]'))
    .description('move partitions to other brokers, or list the moves that are in progress')
    .option(
      '--partition <n=brokers>',
      'move a partition to these brokers, preferred leader first, as in 0=1,2,3; may be repeated',
      collect,
    )
    .option('--brokers <ids>', 'spread all partitions, or only each --partition N, over these brokers')
    .option('--cancel', 'cancel all moves of the topic, or only that of each --partition N')
    .option('--wait', 'wait until the new replicas have all records')
    .action(async (name, options) => (await import('../commands/reassign.ts')).reassign(name, options))
  withCluster(topic.command('elect [name]'))
    .description('elect the preferred leaders, of this topic or of all')
    .option('-p, --partition <number>', 'only this partition; may be repeated', collectWhole)
    .option('--unclean', 'elect any replica for partitions without a leader; records that it lacks are lost')
    .action(async (name, options) => (await import('../commands/topic-elect.ts')).electLeaders(name, options))
  withCluster(topic.command('delete-records <name>'))
    .description('delete the oldest records of a topic')
    .requiredOption(
      '--before <where>',
      'the first record to keep: latest (keeps none), offset:N, or a time such as 2026-01-31T12:00:00Z',
    )
    .option('-p, --partition <number>', 'only this partition; may be repeated', collectWhole)
    .action(async (name, options) => (await import('../commands/delete-records.ts')).deleteRecords(name, options))
  withCluster(topic.command('delete <name>'))
    .description('delete a topic with its records')
    .action(async (name, options) => (await load()).deleteTopic(name, options))
}

export function addProduce(program: Command): void {
  const command = withCluster(program.command('produce <topic>'))
  alias(command, '--producer.config <file>', 'commandConfig')
  command
    .description('write a record for each line of standard input that is not empty, or one with --value')
    .option('-v, --value <text>', 'write one record with this value instead of reading standard input')
    .option('-k, --key <text>', 'key of the record that --value writes')
    .option('-H, --header <key=value>', 'header for every record; may be repeated, also with the same key', collect)
    .option('-K, --key-separator <text>', 'text between the key and the value in each line; \\t is a tab')
    .option('--null <text>', 'text that stands for a null key or value, such as NULL; "" makes empty ones null')
    .option(
      '--encoding <name>',
      'encoding of standard input, such as windows-1252; bytes keeps every byte (default: UTF-8, or UTF-16 with a byte order mark)',
    )
    .option('--value-format <type>', 'write the values, which are JSON here, as avro, protobuf or json-schema')
    .option('--key-format <type>', 'the same for the keys')
    .option('--schema <file>', 'schema of the values, which is registered (default: the latest one of the topic)')
    .option('--key-schema <file>', 'the same for the keys')
    .option('--reference <name=subject:version>', 'registered schema that --schema uses; may be repeated', collect)
    .option('--message <name>', 'message of a Protobuf schema (default: the first one)')
    .addOption(registryOption())
    .option('-p, --partition <number>', 'partition to write to (default: chosen by the key)', whole)
    .addOption(
      new Option(
        '--acks <acks>',
        'which replicas must acknowledge a record: all in-sync replicas, the leader (1) or none (0)',
      )
        .choices(['all', '1', '0'])
        .default('all'),
    )
    .addOption(
      new Option('-z, --compression <codec>', 'compression of the records')
        .choices(['none', 'gzip', 'snappy', 'lz4', 'zstd'])
        .default('none'),
    )
    .action(async (topic, options, command: Command) => {
      const hasRegistry = command.getOptionValueSource('registry') === 'cli'
      return (await import('../commands/produce.ts')).produce(topic, { ...options, hasRegistry })
    })
}

export function addConsume(program: Command): void {
  const command = withCluster(program.command('consume <topic>'))
  alias(command, '--consumer.config <file>', 'commandConfig')
  alias(command, '--from-beginning', 'from', () => 'earliest')
  alias(command, '--max-messages <number>', 'count', whole)
  command
    .description('read the records of a topic, without a consumer group')
    .option('-p, --partition <number>', 'read only this partition', whole)
    .option(
      '-f, --from <where>',
      'where to start: earliest, latest, offset:N, milliseconds since 1970, or a time such as 2026-01-31T12:00:00Z',
      'earliest',
    )
    .addOption(
      new Option('--tail <count>', 'print the last records of the topic, in the order of their time, and stop')
        .argParser(whole)
        .conflicts(['from', 'count']),
    )
    .option('--follow', 'go on with new records after --tail')
    .option('-e, --until-end', 'stop after the records that exist at the start')
    .option('-c, --count <number>', 'stop after this number of records', whole)
    .option('-K, --key-separator <text>', 'print the key and this text before the value; \\t is a tab')
    .option('--headers', 'print the headers first, as key=value,key=value and a tab')
    .option('--null <text>', 'text to print for a null key or value (default: nothing)')
    .option('--decode', 'print keys and values as JSON that were written with a schema registry')
    .option('--value-format <type>', 'the same for values, which all must be avro, protobuf or json-schema')
    .option('--key-format <type>', 'the same for keys')
    .addOption(registryOption())
    .action(async (topic, options, command: Command) => {
      // An address in the environment is there for other commands, too.
      const decode = options.decode === true || command.getOptionValueSource('registry') === 'cli'
      return (await import('../commands/consume.ts')).consume(topic, { ...options, decode })
    })
}
