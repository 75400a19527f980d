-- Each of these values in each of these queries, as a view, and as the body of a function.
CREATE TYPE shade AS ENUM ('pale', 'dark');
CREATE DOMAIN code AS varchar(8);
CREATE TABLE sale (n int, big bigint, price numeric(8, 2), name varchar(20), note text, at timestamptz, c code, ch char(3));

DO $$
DECLARE
    query text;
    number int := 0;
BEGIN
    FOR query IN SELECT replace(shape, '#', value) FROM unnest(ARRAY[
        '''x''', 'NULL', '-1', '1.5', '1e3', '3000000000', 'true', 'B''10''', '''x''::varchar', '''x''::char(3)', '1::bigint',
        '''pale''::shade', '''x''::code', 'date ''2026-01-02''', 'interval ''1'' day', 'n + 1', 'price * 2', 'name', 'name || ''x''',
        '''x'' COLLATE "C"', 'n BETWEEN 1 AND 2 AND big > 0', 'name IN (''a'', ''b'')', 'c IN (''a'', ''b'')', 'ch IN (''a'', ''b'')',
        'big IN (1, n, 3)', 'name = ANY (''{a,b}'')', '(n, big) IN ((1, 2), (3, 4))', '(n, name) IS DISTINCT FROM (1, ''a'')',
        'CASE name WHEN ''a'' THEN ''b'' END', 'coalesce(name, ''x'')', 'nullif(name, '''')', 'greatest(n, price)', 'ARRAY[name, ''x'']',
        'ARRAY[n]::bigint[]', 'ARRAY[name]::varchar(3)[]', 'ROW(n, ''x'')::text', '(SELECT ''x'')', '(SELECT -1)', 'at AT TIME ZONE ''UTC''',
        'name SIMILAR TO ''a%''', 'n IS NOT DISTINCT FROM 1', 'trim(name)', 'current_date', 'note::varchar(3)::text', 'concat(''a'', NULL)'
    ]) AS value, unnest(ARRAY[
        'SELECT # FROM sale',
        'SELECT # AS v FROM sale UNION ALL SELECT # FROM sale',
        'WITH u AS (SELECT # AS v FROM sale UNION SELECT # FROM sale EXCEPT SELECT NULL) SELECT v FROM u',
        'SELECT v FROM (SELECT NULL AS v UNION (SELECT # FROM sale ORDER BY 1 LIMIT 1)) u',
        'SELECT n FROM sale WHERE EXISTS (SELECT # FROM sale GROUP BY 1)',
        'SELECT ARRAY(SELECT # FROM sale UNION SELECT # FROM sale ORDER BY 1) AS v',
        'SELECT n FROM sale WHERE (#) IN (VALUES (#), (NULL))',
        'SELECT v FROM sale, LATERAL (VALUES (#) UNION VALUES (#) ORDER BY 1) AS u (v)',
        'WITH RECURSIVE u (v) AS (SELECT # FROM sale UNION ALL SELECT # FROM u, sale) SELECT v FROM u'
    ]) AS shape LOOP
        number := number + 1;
        EXECUTE format('CREATE VIEW view_%s AS %s', number, query);
        EXECUTE format('CREATE FUNCTION function_%s() RETURNS void BEGIN ATOMIC %s; END', number, query);
    END LOOP;
END
$$;
