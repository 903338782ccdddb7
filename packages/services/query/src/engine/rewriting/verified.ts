/**
 * The functions, casts and keywords that `e2e/postgres-queries.test.ts` compares with PostgreSQL. That test fails unless
 * its queries use exactly these. A statement with any other one runs by SQLite's rules, and its result has a note.
 */
export const VERIFIED: ReadonlySet<string> = new Set([
  ...'count sum avg min max row_number rank dense_rank lag lead first_value last_value'.split(' '),
  ...'abs round floor ceil coalesce nullif length replace trim exists json_each like'.split(' '),
  ...'date datetime strftime unixepoch json_extract json_object iif group_concat'.split(' '),
  ...'text varchar int integer bigint real decimal numeric boolean'.split(' ').map((type) => `cast as ${type}`),
])

/** The keywords of SQLite's clauses that have rules of their own. `Spellings` judges those that compare whole rows. */
export const SPECIAL_CLAUSE = /^(?:recursive|natural)$/
