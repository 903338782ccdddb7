/** Returns the paths of all pages, using one sample topic, group and broker. */
export function pagesOf(topic: string, group: string): readonly string[] {
  return [
    '/',
    '/topics',
    '/topics?show=risk',
    '/topics?q=9&sort=size',
    '/topics/new',
    ...['', '/partitions', '/consumers', '/settings', '/access'].map((tab) => `/topics/${topic}${tab}`),
    '/groups',
    '/groups?q=9&sort=unread',
    `/groups/${group}`,
    '/pipeline',
    '/schemas',
    '/query',
    '/find?q=9',
    '/brokers',
    '/brokers/1',
    '/clients',
    '/changes',
    '/access',
  ]
}
