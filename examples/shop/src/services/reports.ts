// Reports: a sink connector that upserts the totals from the `revenue` topic into the `revenue` table.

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
