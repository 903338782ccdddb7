// Tests the console's pages and forms with 10,000 topics (--size), with a million records in a topic (--million), or
// against Apache Kafka (--kafka), and measures SQL (--sql). Takes ten minutes for --size, a few for --million and
// --sql, and one for --kafka. Needs Linux, and for --kafka a running Apache Kafka cluster.
import { exitWith, program } from '../../harness/program.ts'
import { useBesideKafka } from './kafka.ts'
import { searchMillion } from './million.ts'
import { measureSize } from './size.ts'
import { measureSql } from './sql.ts'

const USAGE = `npm run e2e -- console --size [--topics 10000] [--partitions 40000] [--groups 2000] [--replicas 1] [--seconds 120]
npm run e2e -- console --million [--records 1000000]
npm run e2e -- console --sql [--records 1000000]
npm run e2e -- console --kafka --bootstrap HOST:PORT,...

--size     Three nodes with many topics: how long each page takes while the console reads the cluster, and what the console costs its node.
--million  Searches a large topic for its newest and its oldest record by a field of the value.
--sql      Joins two topics on a field and sums by group: whether that is exact, within 1 GB, and linear in CPU time.
--kafka    Opens every page beside a cluster of Apache Kafka, and makes changes to a topic and groups of its own, which it deletes.`

const { values, say, whole } = program(USAGE, {
  size: false,
  topics: '10000',
  partitions: '40000',
  groups: '2000',
  replicas: '1',
  seconds: '120',
  million: false,
  sql: false,
  records: '1000000',
  kafka: false,
  bootstrap: null,
})

async function main(): Promise<boolean> {
  const { size, million, sql, kafka, bootstrap } = values
  if (!size && !million && !sql && !kafka) throw new Error('choose --size, --million, --sql or --kafka')
  if (kafka && bootstrap === undefined) throw new Error('--kafka: name the cluster with --bootstrap HOST:PORT')
  const [topics, partitions, groups] = [whole('topics', 1), whole('partitions', 1), whole('groups', 1)]
  const [replicas, seconds] = [whole('replicas', 1), whole('seconds', 1)]
  const results = [
    !size || (await measureSize({ topics, partitions, groups, replicas, seconds }, say)),
    !million || (await searchMillion(whole('records', 1), say)),
    !sql || (await measureSql(whole('records', 1), say)),
    !kafka || (await useBesideKafka((bootstrap ?? '').split(','), say)),
  ]
  return results.every(Boolean)
}

await exitWith(main())
