/** Maps words in connector class names to the names of external systems. */
const SYSTEMS: readonly (readonly [word: RegExp, name: string])[] = [
  [/postgres/, 'PostgreSQL'],
  [/mysql/, 'MySQL'],
  [/mariadb/, 'MariaDB'],
  [/sqlserver/, 'SQL Server'],
  [/oracle/, 'Oracle'],
  [/mongo/, 'MongoDB'],
  [/cassandra/, 'Cassandra'],
  [/jdbc/, 'SQL'],
  [/s3/, 'S3'],
  [/gcs|googlecloudstorage/, 'Cloud Storage'],
  [/bigquery/, 'BigQuery'],
  [/snowflake/, 'Snowflake'],
  [/opensearch/, 'OpenSearch'],
  [/elastic/, 'Elasticsearch'],
  [/redis/, 'Redis'],
  [/http/, 'HTTP'],
  [/mirror/, 'Kafka'],
  [/file/, 'file'],
]

/** Settings that name the location in the external system, and have no passwords. */
const LOCATION_KEYS = [
  'database.dbname',
  'database.names',
  'database.include.list',
  's3.bucket.name',
  'collection',
  'file',
]
const MAX_CHARACTERS = 60

/** Describes a connector's external system, such as `S3, shop-archive`. */
export function describeExternalSystem(config: Readonly<Record<string, unknown>>): string {
  const given = config['connector.class']
  const name = typeof given === 'string' ? (given.split('.').at(-1) ?? '') : ''
  // A JDBC connector has its database in the scheme of its URL.
  const scheme = /^(?:jdbc:)?(\w+):/.exec(String(config['connection.url']))?.[1] ?? ''
  const words = `${name} ${/jdbc/i.test(name) ? scheme : ''}`.toLowerCase()
  const system = SYSTEMS.find(([word]) => word.test(words))?.[1] ?? name.replace(/(?:Source|Sink)?(?:Connector)?$/, '')
  const location = LOCATION_KEYS.map((key) => config[key]).find((value) => typeof value === 'string' && value !== '')
  return [system, typeof location === 'string' ? location.slice(0, MAX_CHARACTERS) : '']
    .filter((part) => part !== '')
    .join(', ')
}
