-- What the comparison of change events runs on MySQL 9 and MariaDB 10.11. A statement ends with a semicolon at the end of a line.
-- The connector starts at the line "-- stream": what is above it comes from the snapshot. The table `progress` is written by the comparison.
-- What comes after the line "-- signals" orders an incremental snapshot.
-- MariaDB skips the text after "/*!90000", and MySQL that after "/*M!".
-- MariaDB has no columns of the types inet4 and inet6 and no year 0 here, because Debezium cannot read tables with them.

SET SESSION sql_mode = 'NO_ENGINE_SUBSTITUTION', time_zone = '+00:00';
CREATE DATABASE second;

CREATE TABLE numbers (
  id int AUTO_INCREMENT PRIMARY KEY,
  tiny tinyint,
  tiny_unsigned tinyint unsigned,
  tiny_flag tinyint(1),
  flag boolean,
  small smallint,
  small_unsigned smallint unsigned,
  medium mediumint,
  medium_unsigned mediumint unsigned,
  whole int,
  whole_unsigned int unsigned,
  whole_padded int(8) zerofill,
  big bigint,
  big_unsigned bigint unsigned,
  dec_two decimal(10, 2),
  dec_unsigned decimal(10, 2) unsigned,
  dec_zero decimal(5),
  dec_wide decimal(65, 30),
  single float,
  single_digits float(7, 2),
  twice double,
  twice_digits double(10, 3),
  year_only year
);
INSERT INTO numbers VALUES (1, 1, 2, 1, true, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12.50, 13.50, 14, 1.5, 1.5, 1.25, 2.25, 2.125, 2024);
INSERT INTO numbers VALUES (2, -128, 0, -128, false, -32768, 0, -8388608, 0, -2147483648, 0, 0, -9223372036854775808, 0, -99999999.99, 0, -99999, -99999999999999999999999999999999999.999999999999999999999999999999, -3.40282e38, -99999.99, -1.7976931348623157e308, -9999999.999, 1901);
INSERT INTO numbers VALUES (3, 127, 255, 127, true, 32767, 65535, 8388607, 16777215, 2147483647, 4294967295, 99999999, 9223372036854775807, 18446744073709551615, 99999999.99, 99999999.99, 99999, 99999999999999999999999999999999999.999999999999999999999999999999, 3.40282e38, 99999.99, 1.7976931348623157e308, 9999999.999, 2155);
INSERT INTO numbers VALUES (4, 0, 128, 0, false, 0, 32768, 0, 8388608, 0, 2147483648, 1, 9007199254740993, 9223372036854775808, 0.01, 0.01, 0, 0.000000000000000000000000000001, 0.1, 0.1, 0.1, 0.1, /*!90000 0 */ /*M!100700 1970 */);
INSERT INTO numbers (id) VALUES (5);

CREATE TABLE texts (
  id int PRIMARY KEY,
  fixed char(5),
  short varchar(20),
  short_latin varchar(20) CHARACTER SET latin1,
  short_utf16 varchar(20) CHARACTER SET utf16,
  short_binary_order varchar(20) COLLATE utf8mb4_bin,
  tiny tinytext,
  normal text,
  medium mediumtext,
  large longtext,
  feeling enum('sad', 'ok', 'very happy', 'it''s', 'a,b'),
  flavours set('sweet', 'sour', 'bitter', 'hot'),
  doc json
) CHARACTER SET utf8mb4;
INSERT INTO texts VALUES (1, 'ab', 'hello', 'déjà', 'ä🎉', 'Case', 'tiny', 'text', 'medium', 'large', 'very happy', 'sweet,hot', '{"b": 1,  "a": [1.0, null, true, "x"], "c": {"d": 1e3}}');
INSERT INTO texts VALUES (2, '', '', '', '', '', '', '', '', '', 'sad', '', '""');
INSERT INTO texts VALUES (3, 'äöü日🎉', 'tab\tline\nback\\ ''q''', 'ÿ€', '日本語', 'ä', 'ä', repeat('x', 5000), repeat('y', 5000), repeat('z', 70000), 'a,b', 'sweet,sour,bitter,hot', 'null');
INSERT INTO texts VALUES (4, 'a ', 'a ', 'a ', 'a ', 'a ', 'a ', 'a ', 'a ', 'a ', 'it''s', 'hot', '[9223372036854775807, 18446744073709551615, -1, 0.1, 123456789012345678901234567890, "\\u00e4\\n\\"", {}, [], false, 70000, -70000]');
INSERT INTO texts (id) VALUES (5);

CREATE TABLE bytes (
  id int PRIMARY KEY,
  fixed binary(4),
  short varbinary(20),
  tiny tinyblob,
  normal blob,
  medium mediumblob,
  large longblob,
  one_bit bit,
  eight_bits bit(8),
  ten_bits bit(10),
  many_bits bit(64)
);
INSERT INTO bytes VALUES (1, x'00ff', x'00ff10', x'01', x'02', x'03', x'04', b'1', b'10000001', b'1000000001', b'1000000000000000000000000000000000000000000000000000000000000001');
INSERT INTO bytes VALUES (2, '', '', '', '', '', '', b'0', b'0', b'0', b'0');
INSERT INTO bytes VALUES (3, x'ffffffff', repeat(x'ff', 20), repeat(x'ab', 255), repeat(x'ab', 5000), repeat(x'ab', 5000), repeat(x'ab', 5000), b'1', 255, 1023, 18446744073709551615);
INSERT INTO bytes (id) VALUES (4);

CREATE TABLE times (
  id int PRIMARY KEY,
  day date,
  clock time,
  clock_ms time(3),
  clock_us time(6),
  moment datetime,
  moment_ms datetime(3),
  moment_us datetime(6),
  stamp timestamp NULL,
  stamp_ms timestamp(3) NULL,
  stamp_us timestamp(6) NULL
);
INSERT INTO times VALUES (1, '2024-02-29', '12:34:56', '12:34:56.789', '12:34:56.789012', '2024-02-29 12:34:56', '2024-02-29 12:34:56.789', '2024-02-29 12:34:56.789012', '2024-02-29 12:34:56', '2024-02-29 12:34:56.789', '2024-02-29 12:34:56.789012');
INSERT INTO times VALUES (2, '1000-01-01', '-838:59:59', '-838:59:59', '-838:59:59', '1000-01-01 00:00:00', '1000-01-01 00:00:00', '1000-01-01 00:00:00', '1970-01-01 00:00:01', '1970-01-01 00:00:01', '1970-01-01 00:00:01');
INSERT INTO times VALUES (3, '9999-12-31', '838:59:59', '838:59:59', '838:59:59', '9999-12-31 23:59:59', '9999-12-31 23:59:59.999', '9999-12-31 23:59:59.999999', '2038-01-19 03:14:07', '2038-01-19 03:14:07.999', '2038-01-19 03:14:07.999999');
INSERT INTO times VALUES (4, '1582-10-10', '-00:00:01', '-00:00:00.001', '-00:00:00.000001', '1969-12-31 23:59:59', '1969-12-31 23:59:59.999', '1969-12-31 23:59:59.999999', '2000-01-01 00:00:00', '2000-01-01 00:00:00.001', '2000-01-01 00:00:00.000001');
INSERT INTO times (id) VALUES (5);
SET SESSION time_zone = '+02:00';
INSERT INTO times (id, moment, stamp) VALUES (6, '2024-02-29 12:34:56', '2024-02-29 12:34:56');
SET SESSION time_zone = '+00:00';

CREATE TABLE old_times (id int PRIMARY KEY, day date, day_required date NOT NULL, moment datetime, moment_required datetime NOT NULL, stamp timestamp NULL, stamp_required timestamp NOT NULL DEFAULT '2000-01-01 00:00:00');
INSERT INTO old_times VALUES (1, '0000-00-00', '0000-00-00', '0000-00-00 00:00:00', '0000-00-00 00:00:00', '0000-00-00 00:00:00', '0000-00-00 00:00:00');
INSERT INTO old_times VALUES (2, '0001-01-01', '0001-01-01', '0001-01-01 00:00:00', '0001-01-01 00:00:00', NULL, '2000-01-01 00:00:00');
INSERT INTO old_times VALUES (3, '2024-00-00', '2024-02-00', '2024-00-00 00:00:00', '2024-02-00 00:00:00', NULL, '2000-01-01 00:00:00');

CREATE TABLE others (
  id int PRIMARY KEY,
  shape geometry,
  place point,
  way linestring,
  area polygon,
  places multipoint,
  ways multilinestring,
  areas multipolygon,
  shapes geometrycollection
  /*!90000 , embedding vector(3) */
  /*M!100700 , id_uuid uuid */
);
INSERT INTO others (id, shape, place, way, area, places, ways, areas, shapes) VALUES (1, ST_GeomFromText('POINT(1 2)'), ST_GeomFromText('POINT(1.5 -2)', 4326), ST_GeomFromText('LINESTRING(0 0, 1 1)'), ST_GeomFromText('POLYGON((0 0, 1 0, 1 1, 0 0))'), ST_GeomFromText('MULTIPOINT(0 0, 1 1)'), ST_GeomFromText('MULTILINESTRING((0 0, 1 1))'), ST_GeomFromText('MULTIPOLYGON(((0 0, 1 0, 1 1, 0 0)))'), ST_GeomFromText('GEOMETRYCOLLECTION(POINT(1 2))'));
INSERT INTO others (id) VALUES (2);
UPDATE others SET id = id /*!90000 , embedding = string_to_vector('[1,2.5,-3]') */ /*M!100700 , id_uuid = 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11' */ WHERE id = 1;

CREATE TABLE defaults (
  id int AUTO_INCREMENT PRIMARY KEY,
  int_default int DEFAULT 42,
  int_required int NOT NULL DEFAULT -1,
  int_unsigned int unsigned NOT NULL DEFAULT 4294967295,
  big_default bigint NOT NULL DEFAULT 9223372036854775807,
  big_unsigned bigint unsigned NOT NULL DEFAULT 10,
  dec_default decimal(6, 2) NOT NULL DEFAULT 12.5,
  double_default double NOT NULL DEFAULT 0.5,
  flag_default boolean NOT NULL DEFAULT true,
  bit_default bit(1) NOT NULL DEFAULT b'1',
  bits_default bit(10) NOT NULL DEFAULT b'1000000001',
  text_default varchar(20) NOT NULL DEFAULT 'it''s',
  empty_default varchar(20) NOT NULL DEFAULT '',
  char_default char(3) DEFAULT 'abc',
  bytes_default varbinary(5) NOT NULL DEFAULT 'ab',
  day_default date NOT NULL DEFAULT '2024-02-29',
  clock_default time NOT NULL DEFAULT '12:34:56',
  moment_default datetime(3) NOT NULL DEFAULT '2024-02-29 12:34:56.789',
  stamp_default timestamp NOT NULL DEFAULT '2024-02-29 12:34:56',
  stamp_now timestamp NOT NULL DEFAULT CURRENT_TIMESTAMP ON UPDATE CURRENT_TIMESTAMP,
  year_default year NOT NULL DEFAULT 2024,
  feeling_default enum('sad', 'ok') NOT NULL DEFAULT 'ok',
  flavours_default set('sweet', 'sour') NOT NULL DEFAULT 'sweet,sour',
  null_default varchar(10) DEFAULT NULL,
  computed_default varchar(36) DEFAULT (concat('a', 'b')),
  doubled int GENERATED ALWAYS AS (int_required * 2) STORED,
  tripled int GENERATED ALWAYS AS (int_required * 3) VIRTUAL,
  hidden int INVISIBLE DEFAULT 3
);
INSERT INTO defaults (id) VALUES (1);

CREATE TABLE no_key (a int, b varchar(20));
INSERT INTO no_key VALUES (1, 'one'), (1, 'one'), (NULL, NULL);

CREATE TABLE unique_only (code varchar(10) NOT NULL, part int NOT NULL, note text, UNIQUE KEY unique_only_code (part, code));
INSERT INTO unique_only VALUES ('a', 1, 'first');

CREATE TABLE composite_key (region varchar(20), number bigint unsigned, day date, total decimal(10, 2), PRIMARY KEY (number, region, day));
INSERT INTO composite_key VALUES ('north', 1, '2024-01-01', 10), ('south', 18446744073709551615, '2024-01-02', 20);

CREATE TABLE empty_table (id int PRIMARY KEY, note text);

CREATE TABLE second.`Odd-Name 1` (`The Id` int PRIMARY KEY, `some.column` text, `größe` int);
INSERT INTO second.`Odd-Name 1` VALUES (1, 'a', 2);

CREATE TABLE customers (id int PRIMARY KEY, name varchar(50) NOT NULL, email text, updated_at timestamp NULL) COMMENT 'who buys';
INSERT INTO customers VALUES (1, 'Ann', 'ann@example.com', '2024-01-01 00:00:00'), (2, 'Bob', NULL, NULL), (3, 'Cy', 'cy@example.com', NULL);
CREATE TABLE orders (id bigint PRIMARY KEY, customer int, total decimal(10, 2) NOT NULL);
INSERT INTO orders VALUES (1, 1, 10.00), (2, 2, 20.00);

CREATE TABLE measurements (id int, day date, value int, PRIMARY KEY (id, day)) PARTITION BY HASH (id) PARTITIONS 2;
INSERT INTO measurements VALUES (1, '2024-05-05', 10), (2, '2025-05-05', 20);

CREATE TABLE evolving (id int PRIMARY KEY, a text, feeling enum('apple', 'orange') DEFAULT 'orange');
INSERT INTO evolving VALUES (1, 'before', 'orange');

CREATE TABLE signals (id varchar(42) PRIMARY KEY, type varchar(32), data text);
CREATE TABLE progress (id int PRIMARY KEY);
-- Each snapshot has a row of it, so that it does not matter when the comparison writes the next one.
INSERT INTO progress VALUES (0);

-- stream

SET SESSION sql_mode = 'NO_ENGINE_SUBSTITUTION', time_zone = '+00:00';

-- The same values again: snapshot and stream must agree.
INSERT INTO numbers SELECT id + 100, tiny, tiny_unsigned, tiny_flag, flag, small, small_unsigned, medium, medium_unsigned, whole, whole_unsigned, whole_padded, big, big_unsigned, dec_two, dec_unsigned, dec_zero, dec_wide, single, single_digits, twice, twice_digits, year_only FROM numbers ORDER BY id;
INSERT INTO texts SELECT id + 100, fixed, short, short_latin, short_utf16, short_binary_order, tiny, normal, medium, large, feeling, flavours, doc FROM texts ORDER BY id;
INSERT INTO bytes SELECT id + 100, fixed, short, tiny, normal, medium, large, one_bit, eight_bits, ten_bits, many_bits FROM bytes ORDER BY id;
INSERT INTO times SELECT id + 100, day, clock, clock_ms, clock_us, moment, moment_ms, moment_us, stamp, stamp_ms, stamp_us FROM times ORDER BY id;
INSERT INTO old_times SELECT id + 100, day, day_required, moment, moment_required, stamp, stamp_required FROM old_times ORDER BY id;
INSERT INTO others SELECT id + 100, shape, place, way, area, places, ways, areas, shapes /*!90000 , embedding */ /*M!100700 , id_uuid */ FROM others ORDER BY id;
INSERT INTO defaults (id) VALUES (101);
INSERT INTO measurements VALUES (3, '2024-06-06', 30);

INSERT INTO customers VALUES (4, 'Di', 'di@example.com', '2024-02-29 12:34:56');
UPDATE customers SET email = 'bob@example.com' WHERE id = 2;
UPDATE customers SET email = NULL, name = 'Anna' WHERE id = 1;
UPDATE customers SET name = name;
UPDATE customers SET id = 30 WHERE id = 3;
DELETE FROM customers WHERE id = 4;
REPLACE INTO customers VALUES (2, 'Bobby', NULL, NULL);
INSERT INTO customers VALUES (2, 'Robert', NULL, NULL) ON DUPLICATE KEY UPDATE name = 'Robert';
UPDATE texts SET doc = JSON_SET(doc, '$.b', 2) WHERE id = 1;

INSERT INTO no_key VALUES (2, 'two');
UPDATE no_key SET b = 'uno' WHERE a = 1;
DELETE FROM no_key WHERE a IS NULL;
INSERT INTO unique_only VALUES ('b', 2, 'second');
UPDATE unique_only SET note = 'changed' WHERE code = 'a';
UPDATE unique_only SET code = 'c' WHERE code = 'b';
DELETE FROM unique_only WHERE code = 'a';
UPDATE composite_key SET total = 11 WHERE number = 1;
UPDATE composite_key SET region = 'west', total = 21 WHERE number = 18446744073709551615;
DELETE FROM composite_key WHERE number = 1;
INSERT INTO second.`Odd-Name 1` VALUES (2, 'b', 3);
UPDATE second.`Odd-Name 1` SET `größe` = 4 WHERE `The Id` = 1;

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

INSERT INTO evolving VALUES (2, 'first shape', 'apple');
ALTER TABLE evolving ADD COLUMN b int NOT NULL DEFAULT 7 AFTER id;
INSERT INTO evolving VALUES (3, 8, 'with b', 'orange');
UPDATE evolving SET a = 'older row' WHERE id = 1;
ALTER TABLE evolving CHANGE a renamed text;
INSERT INTO evolving VALUES (4, 9, 'renamed', 'orange');
ALTER TABLE evolving MODIFY feeling enum('banana', 'orange', 'apple');
INSERT INTO evolving VALUES (5, 9, 'other labels', 'orange');
ALTER TABLE evolving MODIFY b decimal(10, 1);
INSERT INTO evolving VALUES (6, 9.5, 'decimal', 'apple');
ALTER TABLE evolving DROP COLUMN b;
INSERT INTO evolving VALUES (7, 'without b', 'apple');
RENAME TABLE evolving TO evolved;
INSERT INTO evolved VALUES (8, 'renamed table', 'apple');
CREATE TABLE created_later (id int PRIMARY KEY, note text);
INSERT INTO created_later VALUES (1, 'new table');
CREATE TABLE copied LIKE customers;
INSERT INTO copied SELECT * FROM customers ORDER BY id;
DROP TABLE created_later;

INSERT INTO empty_table VALUES (1, 'a'), (2, 'b');
TRUNCATE empty_table;
INSERT INTO empty_table VALUES (3, 'c');
TRUNCATE orders;
FLUSH TABLES;

-- signals

INSERT INTO signals VALUES ('order', 'execute-snapshot', '{"data-collections": ["test.numbers", "test.times", "test.composite_key", "test.unique_only"], "additional-conditions": [{"data-collection": "test.numbers", "filter": "id < 100"}]}');
