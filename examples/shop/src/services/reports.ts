// Reports: a sink connector that keeps the latest totals of the topic `revenue` in the table of that name.

export function reportsConnector(database: URL): Record<string, string> {
  return {
    'connector.class': 'jdbc-sink',
    topics: 'revenue',
    'connection.url': `jdbc:postgresql://${database.host}${database.pathname}${database.search}`,
    'connection.user': decodeURIComponent(database.username),
    'connection.password': decodeURIComponent(database.password),
    'insert.mode': 'upsert',
    'pk.mode': 'record_key',
  }
}
