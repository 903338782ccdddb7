// Customers: a CDC source connector that copies changes from the `customers` table to the `customers` topic.

export function customersConnector(database: URL): Record<string, string> {
  const name = database.pathname.slice(1)
  const sslMode = database.searchParams.get('sslmode')
  return {
    'connector.class': 'postgres',
    'database.hostname': database.hostname,
    'database.port': database.port || '5432',
    'database.user': decodeURIComponent(database.username),
    'database.password': decodeURIComponent(database.password),
    'database.dbname': name,
    ...(sslMode !== null && { 'database.sslmode': sslMode }),
    'slot.name': name,
    'table.include.list': 'public.customers',
    'topic.prefix': 'shop',
    // Unwrap each change event to a plain row, and route it to the topic `customers` instead of
    // `shop.public.customers`.
    transforms: 'row,route',
    'transforms.row.type': 'ExtractNewRecordState',
    // The services keep deleted customers, whose orders still count.
    'transforms.row.delete.tombstone.handling.mode': 'drop',
    'transforms.route.type': 'RegexRouter',
    'transforms.route.regex': 'shop[.]public[.](.*)',
    'transforms.route.replacement': '$1',
  }
}
