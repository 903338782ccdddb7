-- What the comparison of change events runs on PostgreSQL 15. A statement ends with a semicolon at the end of a line.
-- The connector starts at the line "-- stream": what is above it comes from the snapshot. The table `progress` is written by the comparison.
-- At a line "-- step" the connectors read everything before it: they look up in the catalog which columns may be null.
-- What comes after the line "-- signals" orders an incremental snapshot.

CREATE EXTENSION hstore;
CREATE EXTENSION citext;
CREATE EXTENSION ltree;
CREATE EXTENSION isn;
CREATE SCHEMA "Second Schema";
CREATE TYPE mood AS ENUM ('sad', 'ok', 'very happy');
CREATE DOMAIN positive AS integer CHECK (VALUE > 0);
CREATE DOMAIN price AS numeric(8, 2);
CREATE TYPE pair AS (a integer, b text);

CREATE TABLE numbers (
  id serial PRIMARY KEY,
  small smallint,
  int integer,
  big bigint,
  dec numeric(10, 2),
  dec_zero numeric(5),
  dec_wide numeric(38, 10),
  dec_free numeric,
  single real,
  double double precision,
  cash money,
  flag boolean,
  object oid,
  positive_int positive,
  domain_price price
);
INSERT INTO numbers VALUES (1, 1, 2, 3, 12.50, 42, 1.5, 3.14159, 1.5, 2.25, 1234.56, true, 4711, 7, 9.90);
INSERT INTO numbers VALUES (2, -32768, -2147483648, -9223372036854775808, -99999999.99, -99999, -9999999999999999999999999999.9999999999, -123456789012345678901234567890.123456789, '-3.4028235e38', '-1.7976931348623157e308', -92233720368547758.08, false, 0, 1, -999999.99);
INSERT INTO numbers VALUES (3, 32767, 2147483647, 9223372036854775807, 99999999.99, 99999, 9999999999999999999999999999.9999999999, 1e40, 3.4028235e38, 1.7976931348623157e308, 92233720368547758.07, true, 4294967295, 2147483647, 999999.99);
INSERT INTO numbers VALUES (4, 0, 0, 9007199254740993, 0, 0, 0, 0.000, 'NaN', 'NaN', 0, false, 2147483648, 5, 0);
INSERT INTO numbers VALUES (5, 0, 0, 0, 0.01, 1, 0.0000000001, 1e-10, 'Infinity', '-Infinity', -0.01, true, 1, 5, 0.01);
INSERT INTO numbers VALUES (6, 0, 0, 0, 100, 100, 100, 100, 0.1, 0.1, 0.1, true, 1, 5, 100);
INSERT INTO numbers (id) VALUES (7);

CREATE TABLE texts (
  id integer PRIMARY KEY,
  fixed char(5),
  short varchar(20),
  free_varchar varchar,
  long text,
  one "char",
  sys_name name,
  ignore_case citext,
  path ltree,
  book isbn,
  pairs hstore,
  feeling mood,
  doc json,
  doc_binary jsonb,
  markup xml,
  id_uuid uuid,
  search tsvector
);
INSERT INTO texts VALUES (1, 'ab', 'hello', 'free', 'a longer text', 'x', 'a_name', 'MiXed', 'Top.Science', '978-0-393-04002-9', 'a=>1, b=>NULL, "c d"=>"e \"f\""', 'very happy', '{"b": 1,  "a": [1.0, null]}', '{"b": 1,  "a": [1.0, null]}', '<a b="c">d</a>', 'A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11', 'a fat cat');
INSERT INTO texts VALUES (2, '', '', '', '', '', '', '', '', '0-393-04002-X', '', 'sad', '""', 'null', '', '00000000-0000-0000-0000-000000000000', '');
INSERT INTO texts VALUES (3, 'äöü', '日本語 🎉', E'tab\tline\nbackslash\\ quote''', repeat('x', 5000), 'z', 'z', 'Ä', 'a', '978-0-393-04002-9', '"ä"=>"🎉"', 'ok', '1234567890123456789012345678901234567890', '1234567890123456789012345678901234567890.10', '<a>ä</a>', 'ffffffff-ffff-ffff-ffff-ffffffffffff', 'cat:3A fat:2B');
INSERT INTO texts (id) VALUES (4);

CREATE TABLE bytes (id integer PRIMARY KEY, data bytea, one_bit bit, eight_bits bit(8), many_bits bit(70), var_bits bit varying(12), free_bits bit varying);
INSERT INTO bytes VALUES (1, '\x00ff10', B'1', B'10000001', (B'1' || repeat('0', 68)::text || '1')::bit(70), B'101', B'1');
INSERT INTO bytes VALUES (2, '', B'0', B'00000000', repeat('0', 70)::bit(70), B'', B'');
INSERT INTO bytes VALUES (3, decode(repeat('ab', 3000), 'hex'), B'1', B'11111111', repeat('1', 70)::bit(70), B'111111111111', B'0000000000000001');
INSERT INTO bytes (id) VALUES (4);

CREATE TABLE times (
  id integer PRIMARY KEY,
  day date,
  clock time,
  clock_ms time(3),
  clock_zone timetz,
  moment timestamp,
  moment_s timestamp(0),
  moment_ms timestamp(3),
  moment_zone timestamptz,
  moment_zone_ms timestamptz(3),
  duration interval
);
INSERT INTO times VALUES (1, '2024-02-29', '12:34:56.789012', '12:34:56.789', '12:34:56.789012+02', '2024-02-29 12:34:56.789012', '2024-02-29 12:34:56', '2024-02-29 12:34:56.789', '2024-02-29 12:34:56.789012+02', '2024-02-29 12:34:56.789+02', '1 year 2 months 3 days 04:05:06.789');
INSERT INTO times VALUES (2, '0001-01-01', '00:00', '00:00', '00:00+15:59', '0001-01-01 00:00', '0001-01-01 00:00', '0001-01-01 00:00', '0001-01-01 00:00+00', '0001-01-01 00:00+00', '-1 year -2 months -3 days -04:05:06.789');
INSERT INTO times VALUES (3, '9999-12-31', '23:59:59.999999', '23:59:59.999', '23:59:59.999999-15:59', '9999-12-31 23:59:59.999999', '9999-12-31 23:59:59', '9999-12-31 23:59:59.999', '9999-12-31 23:59:59.999999+00', '9999-12-31 23:59:59.999+00', '00:00:00.000001');
INSERT INTO times VALUES (4, '1969-12-31', '24:00', '24:00', '24:00+00', '1969-12-31 23:59:59.999999', '1969-12-31 23:59:59', '1969-12-31 23:59:59.999', '1969-12-31 23:59:59.999999+00', '1969-12-31 23:59:59.999+00', '0');
INSERT INTO times VALUES (5, '1582-10-10', '00:00:00.1', '00:00:00.1', '00:00:00.1+00', '1500-02-28 01:02:03.4', '1500-02-28 01:02:03', '1500-02-28 01:02:03.4', '1500-02-28 01:02:03.4+00', '1500-02-28 01:02:03.4+00', '178000000 years');
INSERT INTO times VALUES (6, 'infinity', '00:00', '00:00', '00:00+00', 'infinity', 'infinity', 'infinity', 'infinity', 'infinity', '1 month -1 day');
INSERT INTO times VALUES (7, '-infinity', '00:00', '00:00', '00:00+00', '-infinity', '-infinity', '-infinity', '-infinity', '-infinity', '-1 month 1 day');
INSERT INTO times (id) VALUES (8);

CREATE TABLE ancient (id integer PRIMARY KEY, day date, moment timestamp, moment_zone timestamptz);
INSERT INTO ancient VALUES (1, '0044-03-15 BC', '0044-03-15 12:00 BC', '0044-03-15 12:00+00 BC');
INSERT INTO ancient VALUES (2, '4713-01-01 BC', '4713-01-01 00:00 BC', '4713-01-01 00:00+00 BC');
INSERT INTO ancient VALUES (3, '5874897-12-31', '294276-12-31 23:59:59.999999', '294276-12-31 23:59:59.999999+00');

CREATE TABLE others (
  id integer PRIMARY KEY,
  address inet,
  network cidr,
  mac macaddr,
  mac_long macaddr8,
  place point,
  straight line,
  part lseg,
  rectangle box,
  way path,
  area polygon,
  round circle,
  ints int4range,
  bigs int8range,
  nums numrange,
  moments tsrange,
  moments_zone tstzrange,
  days daterange
);
INSERT INTO others VALUES (1, '192.168.0.1/24', '10.0.0.0/8', '08:00:2b:01:02:03', '08:00:2b:01:02:03:04:05', '(1.5,-2)', '{1,2,3}', '[(0,0),(1,1)]', '(1,1),(0,0)', '((0,0),(1,1))', '((0,0),(1,1),(1,0))', '<(0,0),5>', '[1,5]', '(,9)', '[1.5,2.5)', '[2024-01-01 00:00, 2024-01-02 00:00)', '[2024-01-01 00:00+00, 2024-01-02 00:00+00)', '[2024-01-01, 2024-01-31]');
INSERT INTO others VALUES (2, '::1', '2001:db8::/32', 'ff:ff:ff:ff:ff:ff', 'ff:ff:ff:ff:ff:ff:ff:ff', '(0,0)', '{1,0,0}', '[(0,0),(0,0)]', '(0,0),(0,0)', '[(0,0)]', '((0,0))', '<(0,0),0>', 'empty', 'empty', '(,)', '(,)', '(,)', 'empty');
INSERT INTO others (id) VALUES (3);

-- Types that Debezium does not know.
CREATE TABLE unmapped (id integer PRIMARY KEY, many_ints int4multirange, position pg_lsn, snapshot pg_snapshot, class regclass, composed pair, query tsquery);
INSERT INTO unmapped VALUES (1, '{[1,3),[5,9)}', '16/B374D848', '10:20:10,14,15', 'numbers', '(1,"a b")', 'fat & cat');
INSERT INTO unmapped VALUES (2, '{}', '0/0', '1:1:', 'texts', '(,)', '');
INSERT INTO unmapped (id) VALUES (3);

CREATE TABLE arrays (
  id integer PRIMARY KEY,
  smalls smallint[],
  ints integer[],
  bigs bigint[],
  decs numeric(10, 2)[],
  decs_free numeric[],
  singles real[],
  doubles double precision[],
  flags boolean[],
  texts text[],
  varchars varchar(10)[],
  chars char(3)[],
  uuids uuid[],
  days date[],
  moments timestamp[],
  moments_zone timestamptz[],
  clocks time[],
  docs jsonb[],
  feelings mood[],
  datas bytea[],
  matrix integer[][],
  addresses inet[]
);
INSERT INTO arrays VALUES (1, '{1,2}', '{1,NULL,3}', '{9223372036854775807}', '{1.50,-2}', '{1.5,1e20}', '{1.5}', '{2.5,0.1}', '{t,f}', '{a,"b c",NULL,"",ä}', '{x}', '{x}', '{a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11}', '{2024-02-29}', '{"2024-02-29 12:34:56.789012"}', '{"2024-02-29 12:34:56.789012+00"}', '{12:34:56}', ARRAY['{"a": 1}'::jsonb], '{ok,"very happy"}', ARRAY['\x00ff'::bytea], '{1,2}', '{10.0.0.1}');
INSERT INTO arrays VALUES (2, '{}', '{}', '{}', '{}', '{}', '{}', '{}', '{}', '{}', '{}', '{}', '{}', '{}', '{}', '{}', '{}', '{}', '{}', '{}', '{}', '{}');
INSERT INTO arrays (id) VALUES (3);

CREATE TABLE defaults (
  id integer GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  int_default integer DEFAULT 42,
  int_required integer NOT NULL DEFAULT -1,
  big_default bigint NOT NULL DEFAULT 9223372036854775807,
  dec_default numeric(6, 2) NOT NULL DEFAULT 12.5,
  double_default double precision NOT NULL DEFAULT 0.5,
  flag_default boolean NOT NULL DEFAULT true,
  text_default text NOT NULL DEFAULT 'it''s',
  varchar_default varchar(10) DEFAULT 'abc',
  bytes_default bytea NOT NULL DEFAULT '\x00ff',
  day_default date NOT NULL DEFAULT '2024-02-29',
  clock_default time NOT NULL DEFAULT '12:34:56',
  moment_default timestamp NOT NULL DEFAULT '2024-02-29 12:34:56.789',
  moment_zone_default timestamptz NOT NULL DEFAULT '2024-02-29 12:34:56+00',
  feeling_default mood NOT NULL DEFAULT 'ok',
  doc_default jsonb NOT NULL DEFAULT '{"a": 1}',
  uuid_default uuid NOT NULL DEFAULT 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11',
  duration_default interval NOT NULL DEFAULT '1 day',
  ints_default integer[] NOT NULL DEFAULT '{1,2}',
  computed_default integer NOT NULL DEFAULT 1 + 2,
  function_default text NOT NULL DEFAULT lower('ABC'),
  null_default text DEFAULT NULL,
  doubled integer GENERATED ALWAYS AS (int_required * 2) STORED
);
INSERT INTO defaults DEFAULT VALUES;

CREATE TABLE no_key (a integer, b text);
ALTER TABLE no_key REPLICA IDENTITY FULL;
INSERT INTO no_key VALUES (1, 'one'), (1, 'one'), (NULL, NULL);

CREATE TABLE unique_only (code text NOT NULL, part integer NOT NULL, note text);
CREATE UNIQUE INDEX unique_only_code ON unique_only (part, code);
ALTER TABLE unique_only REPLICA IDENTITY USING INDEX unique_only_code;
INSERT INTO unique_only VALUES ('a', 1, 'first');

CREATE TABLE composite_key (region text, number bigint, day date, total numeric(10, 2), PRIMARY KEY (number, region, day));
INSERT INTO composite_key VALUES ('north', 1, '2024-01-01', 10), ('south', 2, '2024-01-02', 20);

CREATE TABLE empty_table (id integer PRIMARY KEY, note text);

CREATE TABLE "Second Schema"."Odd-Name 1" ("The Id" integer PRIMARY KEY, "some.column" text, "größe" integer);
INSERT INTO "Second Schema"."Odd-Name 1" VALUES (1, 'a', 2);

CREATE TABLE customers (id integer PRIMARY KEY, name text NOT NULL, email text, updated_at timestamptz);
INSERT INTO customers VALUES (1, 'Ann', 'ann@example.com', '2024-01-01 00:00+00'), (2, 'Bob', NULL, NULL), (3, 'Cy', 'cy@example.com', NULL);
CREATE TABLE orders (id bigint PRIMARY KEY, customer integer REFERENCES customers, total numeric(10, 2) NOT NULL);
INSERT INTO orders VALUES (1, 1, 10.00), (2, 2, 20.00);

CREATE TABLE documents (id integer PRIMARY KEY, title text, body text, data bytea, tags text[], doc jsonb);
ALTER TABLE documents ALTER body SET STORAGE EXTERNAL, ALTER data SET STORAGE EXTERNAL, ALTER tags SET STORAGE EXTERNAL, ALTER doc SET STORAGE EXTERNAL;
INSERT INTO documents VALUES (1, 'first', repeat('x', 3000), decode(repeat('ab', 3000), 'hex'), ARRAY[repeat('y', 3000)], jsonb_build_object('a', repeat('z', 3000)));
CREATE TABLE documents_full (id integer PRIMARY KEY, title text, body text);
ALTER TABLE documents_full REPLICA IDENTITY FULL;
ALTER TABLE documents_full ALTER body SET STORAGE EXTERNAL;
INSERT INTO documents_full VALUES (1, 'first', repeat('x', 3000));

CREATE TABLE measurements (id integer, day date, value integer, PRIMARY KEY (id, day)) PARTITION BY RANGE (day);
CREATE TABLE measurements_2024 PARTITION OF measurements FOR VALUES FROM ('2024-01-01') TO ('2025-01-01');
CREATE TABLE measurements_2025 PARTITION OF measurements FOR VALUES FROM ('2025-01-01') TO ('2026-01-01');
INSERT INTO measurements VALUES (1, '2024-05-05', 10), (2, '2025-05-05', 20);

CREATE TABLE evolving (id integer PRIMARY KEY, a text);
INSERT INTO evolving VALUES (1, 'before');

CREATE TABLE signals (id text PRIMARY KEY, type text, data text);
CREATE TABLE progress (id integer PRIMARY KEY);

-- stream

-- The same values again: snapshot and stream must agree.
INSERT INTO numbers SELECT id + 100, small, int, big, dec, dec_zero, dec_wide, dec_free, single, double, cash, flag, object, positive_int, domain_price FROM numbers ORDER BY id;
INSERT INTO texts SELECT id + 100, fixed, short, free_varchar, long, one, sys_name, ignore_case, path, book, pairs, feeling, doc, doc_binary, markup, id_uuid, search FROM texts ORDER BY id;
INSERT INTO bytes SELECT id + 100, data, one_bit, eight_bits, many_bits, var_bits, free_bits FROM bytes ORDER BY id;
INSERT INTO times SELECT id + 100, day, clock, clock_ms, clock_zone, moment, moment_s, moment_ms, moment_zone, moment_zone_ms, duration FROM times ORDER BY id;
INSERT INTO ancient SELECT id + 100, day, moment, moment_zone FROM ancient ORDER BY id;
INSERT INTO others SELECT id + 100, address, network, mac, mac_long, place, straight, part, rectangle, way, area, round, ints, bigs, nums, moments, moments_zone, days FROM others ORDER BY id;
INSERT INTO unmapped SELECT id + 100, many_ints, position, snapshot, class, composed, query FROM unmapped ORDER BY id;
INSERT INTO arrays SELECT id + 100, smalls, ints, bigs, decs, decs_free, singles, doubles, flags, texts, varchars, chars, uuids, days, moments, moments_zone, clocks, docs, feelings, datas, matrix, addresses FROM arrays ORDER BY id;
INSERT INTO defaults DEFAULT VALUES;
INSERT INTO measurements VALUES (3, '2024-06-06', 30), (4, '2025-06-06', 40);

INSERT INTO customers VALUES (4, 'Di', 'di@example.com', '2024-02-29 12:34:56.789012+00');
UPDATE customers SET email = 'bob@example.com' WHERE id = 2;
UPDATE customers SET email = NULL, name = 'Anna' WHERE id = 1;
UPDATE customers SET name = name;
UPDATE customers SET id = 30 WHERE id = 3;
DELETE FROM customers WHERE id = 4;

INSERT INTO no_key VALUES (2, 'two');
UPDATE no_key SET b = 'uno' WHERE a = 1;
DELETE FROM no_key WHERE a IS NULL;
INSERT INTO unique_only VALUES ('b', 2, 'second');
UPDATE unique_only SET note = 'changed' WHERE code = 'a';
UPDATE unique_only SET code = 'c' WHERE code = 'b';
DELETE FROM unique_only WHERE code = 'a';
UPDATE composite_key SET total = 11 WHERE number = 1;
UPDATE composite_key SET region = 'west', total = 21 WHERE number = 2;
DELETE FROM composite_key WHERE number = 1;
INSERT INTO "Second Schema"."Odd-Name 1" VALUES (2, 'b', 3);
UPDATE "Second Schema"."Odd-Name 1" SET "größe" = 4 WHERE "The Id" = 1;

UPDATE documents SET title = 'second' WHERE id = 1;
UPDATE documents SET body = 'short' WHERE id = 1;
UPDATE documents SET id = 2 WHERE id = 1;
DELETE FROM documents WHERE id = 2;
UPDATE documents_full SET title = 'second' WHERE id = 1;
UPDATE documents_full SET body = 'short' WHERE id = 1;
DELETE FROM documents_full WHERE id = 1;

BEGIN;
INSERT INTO customers VALUES (5, 'Ed', NULL, NULL);
INSERT INTO orders VALUES (3, 5, 30.00), (4, 5, 40.50);
UPDATE customers SET email = 'ed@example.com' WHERE id = 5;
DELETE FROM orders WHERE id = 1;
COMMIT;
BEGIN;
INSERT INTO customers VALUES (6, 'Nobody', NULL, NULL);
ROLLBACK;
BEGIN;
INSERT INTO customers VALUES (7, 'Flo', NULL, NULL);
SAVEPOINT later;
INSERT INTO customers VALUES (8, 'Nobody', NULL, NULL);
ROLLBACK TO SAVEPOINT later;
INSERT INTO customers VALUES (9, 'Gus', NULL, NULL);
COMMIT;

INSERT INTO evolving VALUES (2, 'first shape');
-- step
ALTER TABLE evolving ADD COLUMN b integer NOT NULL DEFAULT 7;
INSERT INTO evolving VALUES (3, 'with b', 8);
UPDATE evolving SET a = 'older row' WHERE id = 1;
-- step
ALTER TABLE evolving RENAME COLUMN a TO renamed;
INSERT INTO evolving VALUES (4, 'renamed', 9);
-- step
ALTER TABLE evolving ALTER COLUMN b TYPE numeric(10, 1);
INSERT INTO evolving VALUES (5, 'numeric', 9.5);
-- step
ALTER TABLE evolving DROP COLUMN b;
INSERT INTO evolving VALUES (6, 'without b');
-- step
BEGIN;
INSERT INTO evolving VALUES (7, 'before the change');
ALTER TABLE evolving ADD COLUMN c boolean;
INSERT INTO evolving VALUES (8, 'after the change', true);
COMMIT;
ALTER TABLE evolving REPLICA IDENTITY FULL;
UPDATE evolving SET c = false WHERE id = 8;
CREATE TABLE created_later (id integer PRIMARY KEY, note text);
INSERT INTO created_later VALUES (1, 'new table');

INSERT INTO empty_table VALUES (1, 'a'), (2, 'b');
TRUNCATE empty_table;
INSERT INTO empty_table VALUES (3, 'c');
TRUNCATE orders, customers;
INSERT INTO customers VALUES (1, 'Again', NULL, NULL);
SELECT pg_logical_emit_message(true, 'greeting', 'hello');
SELECT pg_logical_emit_message(false, 'greeting', 'outside of a transaction');

-- signals

INSERT INTO signals VALUES ('order', 'execute-snapshot', '{"data-collections": ["public.numbers", "public.times", "public.composite_key", "public.unique_only"], "additional-conditions": [{"data-collection": "public.numbers", "filter": "id < 100"}]}');
