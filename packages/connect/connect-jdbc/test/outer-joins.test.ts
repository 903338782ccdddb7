import { expect, it } from 'vitest'
import { nullableTables } from '../src/database/outer-joins.ts'

it.each([
  [`SELECT left(x, 1), cube(y), "right" FROM a JOIN b USING (id) WHERE kind = 'full join b' -- left join a`, ''],
  ['SELECT a.id FROM a LEFT JOIN public.B ON a.id = b.id JOIN "C" USING (id)', 'b'],
  ['SELECT * FROM (SELECT * FROM a LEFT OUTER JOIN "C" x USING (id)) q', 'C'],
  ['SELECT b.id FROM a RIGHT JOIN b USING (id)', 'a'],
  ['SELECT * FROM a FULL JOIN b USING (id) JOIN "C" USING (id)', 'ab'],
  ['SELECT * FROM a NATURAL LEFT JOIN b', 'b'],
  ['SELECT * FROM a LEFT JOIN LATERAL (SELECT * FROM b JOIN "C" ON b.id = a.id) x ON true', 'bC'],
  ['WITH x AS (TABLE a), y (id) AS MATERIALIZED (TABLE b), z AS (TABLE y) SELECT * FROM x LEFT JOIN z ON true', 'b'],
  ['SELECT id FROM a, b, "C" GROUP BY ROLLUP (id)', 'abC'],
  ['SELECT id FROM a, b, "C" GROUP BY GROUPING SETS (id, ())', 'abC'],
])('finds the tables whose rows can be missing in %s', (query, expected) => {
  expect(['a', 'b', 'C'].filter(nullableTables(query)).join('')).toBe(expected)
})
