// An application that counts visits with `atLeastOnce`. When this file runs as a process, the record "stop" suspends
// the process until it receives SIGCONT.
import { writeSync } from 'node:fs'
import { type ConnectionOptions, text } from '@millrace/client'
import { type App, count, type Stream, streams } from '@millrace/streams'

export function visitCounts(onVisit: (page: string) => void = () => undefined): App {
  const app = streams('visits', { idle: '1h' })
  const visits = app.stream('visits', { value: text }) as Stream<string, string>
  visits
    .filter((page) => {
      onVisit(page)
      return true
    })
    .aggregate('by-user', { n: count() })
    .to('counts')
  return app
}

const [, path = '', connection = '', stateDir = ''] = process.argv
if (path === import.meta.filename) {
  const app = visitCounts((page) => {
    if (page !== 'stop') return
    writeSync(1, 'stands still\n')
    process.kill(process.pid, 'SIGSTOP')
  })
  await app.run({
    ...(JSON.parse(connection) as ConnectionOptions),
    stateDir,
    guarantee: 'atLeastOnce',
    sessionTimeout: '6s',
  })
}
